package table

import "github.com/disqo/disqo/store/model"

// Used returns the bytes that the shard takes, by the estimate that maxmemory is compared with. It counts attributes also for the
// jobs that have none yet, because a failure or death gives a job attributes and cannot be refused. Only ExtraBytes grows then.
func (s *Table) Used() int64 { return s.used + AttributesSize*int64(s.live-s.attributed) }

// ExtraBytes returns the part of Used that deliveries and failures have added to jobs, besides attributes: tokens, ties, failures with
// their texts, progress texts, yields and revisions.
func (s *Table) ExtraBytes() int64 { return s.extra }

// accountExtra adds bytes to ExtraBytes that belong to no queue.
func (s *Table) accountExtra(bytes int64) { s.account(&s.extra, bytes) }

// Usage returns the parts of Used.
func (s *Table) Usage() model.Usage {
	u := s.usage
	u.Jobs = s.Used() - u.Total()
	return u
}

// account adds bytes to Used and to a part of it. Jobs change only s.used: their part is the rest.
func (s *Table) account(part *int64, bytes int64) {
	*part += bytes
	s.used += bytes
}

// SetPressure says how short the node is of memory from now on.
func (s *Table) SetPressure(p model.Pressure) { s.pressure = p }

// PartReserve is how many bytes a part of Usage may always have. With it, consumers and operators can go on working
// with a node that jobs have filled.
const PartReserve = 64 << 10

// mayGrow reports whether a command may add to a part of Usage that has so many bytes.
func (s *Table) mayGrow(part int64) bool {
	return s.pressure < model.MemoryExceeded || part < PartReserve
}

// AccountJobs adds bytes to Usage.Jobs, for what a higher layer keeps about a job. Negative bytes are freed.
func (s *Table) AccountJobs(bytes int64) { s.used += bytes }

// AccountQueues adds bytes to Usage.Queues.
func (s *Table) AccountQueues(bytes int64) { s.account(&s.usage.Queues, bytes) }

// AccountOther adds bytes to Usage.Other.
func (s *Table) AccountOther(bytes int64) { s.account(&s.usage.Other, bytes) }

// Pressure returns how short the node is of memory.
func (s *Table) Pressure() model.Pressure { return s.pressure }

// MayGrowQueues reports whether a command may add to Usage.Queues.
func (s *Table) MayGrowQueues() bool { return s.mayGrow(s.usage.Queues) }

// MayGrowSettings reports whether a command may add to Usage.Settings.
func (s *Table) MayGrowSettings() bool { return s.mayGrow(s.usage.Settings) }

// MayGrowOther reports whether a command may add to Usage.Other.
func (s *Table) MayGrowOther() bool { return s.mayGrow(s.usage.Other) }
