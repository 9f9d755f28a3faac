// Package nodetest has what the tests of the parts of a node share: single nodes (single.go), and clusters in virtual time (cluster.go).
package nodetest
