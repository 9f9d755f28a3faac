// Package channels has PUBLISH, SUBSCRIBE and their relatives. Package pubsub keeps the subscriptions.
//
// Read [Publish] first.
package channels
