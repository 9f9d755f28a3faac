// Package scan has what QSCAN, JSCAN and SCAN share: options, cursors and pages.
//
// Read scan.go first. cluster.go pages through the answers of all nodes.
package scan
