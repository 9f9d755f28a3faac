package store

// LeasedFrom returns the queue of a job if a consumer of this node still has it from the delivery with that
// Job.DeliverySeq.
func (s *jobTable) LeasedFrom(id *ID, seq uint8) (queue string, ok bool) {
	h := s.index.Find(id)
	if h == 0 {
		return "", false
	}
	j := s.slots.get(h)
	if j.flags>>seqShift != seq || !s.withConsumer(h, j) {
		return "", false
	}
	return s.queues[j.queue].name, true
}
