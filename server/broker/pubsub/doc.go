// Package pubsub knows which clients have subscribed to which channels, and gives them the messages. It does not depend
// on sockets, and it stores no message.
//
// Read hub.go first.
package pubsub
