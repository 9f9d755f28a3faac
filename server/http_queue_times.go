package server

import "github.com/disqo/disqo/store"

// QueueTimes implements httpapi.QueueTimer.
func (h httpBroker) QueueTimes(queue string) store.Times {
	t, _ := h.s.Node.Shards.QueueTimes([]byte(queue))
	return t
}
