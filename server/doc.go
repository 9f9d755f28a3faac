// Package server runs a broker. It opens the sockets, accepts clients, and stops without losing what they sent.
//
// A command passes through these packages. Each package uses only those below it:
//
//	server    accept connections, on the RESP port and on the HTTP port
//	conn      move bytes between a socket and its session
//	command   execute the commands; package catalog lists them
//	session   keep the state of one client: its user, its replies, its waiting commands
//	broker    share data between clients: the configuration, the append-only file, the statistics
//	node      manage the jobs of this node, with timers, a log, and links to other nodes
//
// These packages help them: resp decodes commands and encodes replies. httpapi and beanstalk translate their protocols into
// commands. config has the directives, and acl the rights. Small shared helpers are below internal, and the simulator and end-to-end
// tests are below tests.
//
// This package and those below it are not a library: any release may change them. Programs use package client.
package server
