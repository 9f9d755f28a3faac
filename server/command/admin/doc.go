// Package admin has the commands for operators, such as ACL, CLIENT, CLUSTER and CONFIG.
//
// Each file is named after its command, except that FORGET and RESET share removal.go. Read slowlog.go first for a short example.
package admin
