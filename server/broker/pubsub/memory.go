package pubsub

import "maps"

// Memory returns about how many bytes the subscriptions of a client take. Only the goroutine that changes them may call it.
func (s *Subscriber) Memory() int { return s.bytes }

// MemoryOf returns at most how much Memory grows if a client subscribes to these names.
func MemoryOf(names [][]byte) (bytes int) {
	for _, name := range names {
		bytes += len(name) + subscriptionBytes
	}
	return min(bytes, namesMax)
}

// keptNames is for how many more names than it has a client may keep memory.
const keptNames = 64

// shrink frees the memory of ended subscriptions, because a map never does. The caller holds the lock of the Hub.
func (s *Subscriber) shrink() {
	for kind, names := range s.names {
		s.names[kind] = maps.Collect(maps.All(names))
	}
	s.ended = 0
}
