// Package forward carries the commands of clients to the leader, and their replies back. Each client has a [Stream] of
// messages. All streams between two nodes share the links of these nodes.
//
// A stream has at most a window of bytes on its way in each direction. So a client that does not read holds up no other,
// and no stream overflows a link. Links may lose frames. Then the stream breaks: no message is skipped or repeated.
//
// The package has no goroutine and never blocks. It does not know what the messages mean; package session does.
//
// Read forward.go first, then stream.go. frame.go has the bytes on a link.
package forward
