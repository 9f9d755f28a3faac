package admission

// Peers hand jobs over for the workers of this node, and keep their copies. That can fill this node beyond maxmemory without freeing
// any other: jobs come in batches, and a worker whose follow-up is refused gives its job back and fetches the next one.
//
// The peers have little room for the follow-ups of a large queue. So the memory that handovers have taken counts
// neither against the reserve nor against a queue's part of it. Otherwise no job could finish.

// maxOverrun is how many bytes above maxmemory such follow-ups may reach. It is a little more than package intake allows for handovers.
const maxOverrun = 5 << 20

// NoteHandover says that a handover has added some bytes to a queue. The caller may hold the mutex of a shard.
func (g *Gate) NoteHandover(queue string, bytes int64) {
	s := &g.shares
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handedOver += bytes
	for name, base := range s.bases {
		base.used += bytes
		if name == queue {
			base.held += bytes
		}
		s.bases[name] = base
	}
}

// fitsWithoutHandovers reports whether only handovers keep a follow-up from fitting into the reserve.
func (g *Gate) fitsWithoutHandovers(used, limit, growth int64) bool {
	if used+growth > limit+maxOverrun {
		return false
	}
	return fitsReserve(used-g.shares.trimHandedOver(used, limit), limit, growth)
}

// trimHandedOver lowers handedOver as the node gets emptier, and returns it.
func (s *shares) trimHandedOver(used, limit int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handedOver = min(s.handedOver, max(0, used-percent(limit, fairPercent)))
	return s.handedOver
}
