// Package server runs a broker. It opens the sockets, accepts clients, and stops without losing what they sent.
//
// Read server.go first. docs/architecture.md has the map of the packages below this one, and follows a command through them.
// Package resp decodes commands and encodes replies, and small shared helpers are below internal.
//
// This package and those below it are not a library: any release may change them. Programs use package client.
package server
