package pubsub

// Memory returns about how many bytes the subscriptions of a client take. Only the goroutine that changes them may call it.
func (s *Subscriber) Memory() int { return s.bytes }

// MemoryOf returns at most how much Memory grows if a client subscribes to these names.
func MemoryOf(names [][]byte) (bytes int) {
	for _, name := range names {
		bytes += len(name) + subscriptionBytes
	}
	return min(bytes, namesMax)
}
