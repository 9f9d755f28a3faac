// Package memnet is a network in memory whose links can be cut. It is a network.Network for tests in virtual time: all its waits
// let the clock of testing/synctest go on. Create and use a Network within one bubble.
//
// It behaves like TCP and UDP where a broker can tell:
//   - Everything takes some time to arrive. So each node finishes its work on one message before the next round of messages comes.
//   - A connection keeps its order, and a writer waits if the reader is far behind.
//   - A cut link drops packets. It holds up connections, which go on when it heals.
//   - A connection is reset if it is closed with unread data, or if data arrives after that.
//
// Nothing times out by itself, and there are no file descriptors. Test keepalives and the receipt of replies with real sockets.
//
//	network.go  the links, and their faults
//	host.go     the sockets of one process
//	listener.go accepting connections
//	conn.go     connections
//	pipe.go     one direction of a connection
//	packets.go  UDP
package memnet
