//go:build integration

package queueing

// The tests run whole nodes, so they are outside of the package. This file shows them what else they need.

const EarlierOutbox = earlierOutbox

func (qs *Queues) Unheld(queue string) int64 { return qs.unheld([]byte(queue)).Jobs }
