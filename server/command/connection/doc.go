// Package connection has the commands that concern only the client's own connection, such as AUTH, HELLO and SELECT.
//
// Read [Hello] first.
package connection
