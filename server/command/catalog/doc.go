// Package catalog lists the commands: their names, flags, permissions and options. It is the one place that says what
// commands exist. Package acl takes the permissions from it, and package command adds what the commands do.
//
// To add a command, add a row to Commands in commands.go, and its function to the table of package command.
//
// Read catalog.go first.
package catalog
