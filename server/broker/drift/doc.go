// Package drift finds configuration drift: directives that must be equal on all nodes, but are not. It reports a difference, and never
// changes a directive.
//
// Each node regularly asks its peers for the revision of their configuration, and compares the settings again when either side has a
// new one. The package has no goroutine, clock or connection of its own.
//
// Read the files in this order:
//
//	settings.go  what must be equal
//	monitor.go   when a difference is reported, and when it ends
//	exchange.go  the questions and answers
//	secret.go    how secrets are compared without revealing them
package drift
