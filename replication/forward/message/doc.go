// Package message has the format of the messages on a stream between a client's node and the leader. Package session
// writes and reads them, and package forward carries them.
//
// Read the kinds at the top of message.go first.
package message
