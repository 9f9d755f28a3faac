package store

// recountUsage returns what jobTable.usage must be.
func (s *Shard) recountUsage() (u Usage) {
	for _, q := range s.names {
		u.Queues += QueueBytes(len(q.name)) + q.timesBytes() + q.setBytes()
	}
	u.Queues += s.limiterBytes()
	for _, o := range s.keys.All {
		u.Keys += o.Cost()
	}
	for row := range s.settings.All {
		*u.entryPart(row.Entry) += row.Cost()
	}
	for _, c := range s.claims.byID {
		u.Other += c.cost()
	}
	for key := range s.purges.Scan {
		u.Other += purgeCost(key)
	}
	for _, d := range s.demand {
		u.Other += demandCost(d)
	}
	for _, f := range s.finished.Places() {
		if f != nil {
			u.Finished += f.Cost()
		}
	}
	for _, o := range s.orphanAcks {
		u.Other += o.cost()
	}
	for name, list := range s.expired.byName.Scan {
		u.Other += list.cost(name)
	}
	u.Other += watchCost * int64(s.watches.Len())
	return u
}
