// Package link lets the packages client, task and disqotest work together without adding to the API of any of them. Each client
// in it is a *client.Client.
package link

import (
	"context"
	"sync"
)

// Package client provides these functions.
var (
	// QueueKeep returns the KEEP that QSET has given to a queue, in seconds, or 0. The value may be a minute old.
	QueueKeep func(ctx context.Context, client any, queue string) int64

	// ForgetSettings makes a client read the settings of queues again, after it has changed them.
	ForgetSettings func(client any)
)

// TestClients has the clients of package disqotest as keys. No relay serves their broker, so package task adds the jobs of the outbox itself.
var TestClients sync.Map
