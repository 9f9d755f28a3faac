// Package socket reads and writes sockets with less work than package net. Client connections and the links between
// nodes use it.
//
// Read socket.go first. The other files have what each system needs.
package socket
