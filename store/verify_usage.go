package store

// recountUsage returns what jobTable.usage must be.
func (s *Shard) recountUsage() (u Usage) {
	for _, q := range s.names {
		u.Queues += queueCost(len(q.name))
	}
	for _, o := range s.keys.byID {
		u.Keys += o.cost()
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
	u.Other += orphanAckCost*int64(len(s.orphanAcks)) + watchCost*int64(s.watches.Len())
	return u
}
