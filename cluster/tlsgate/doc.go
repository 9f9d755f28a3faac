// Package tlsgate does the server's side of TLS handshakes, and protects the node from their cost.
//
// A handshake takes as much processor time as hundreds of commands. After a fault, all clients reconnect at once. Without a limit, their
// handshakes would delay the pings between nodes, the clients would give up and connect again, and the fault would never end.
//
// So a handshake computes only while it has a turn, and the turns take at most half of the processors' time. It gives its turn back
// whenever it reads or writes, so a slow or silent client holds up nobody. A client that has left by its first turn is dropped.
//
// Read [Server] in server.go first. turns.go decides who is next. A [Listener] keeps clients away until there is a turn for them.
package tlsgate
