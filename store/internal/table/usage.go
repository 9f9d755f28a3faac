package table

// Usage says what the memory of a shard is used for, in bytes.
type Usage struct {
	Jobs      int64 // with their bodies, attributes and tokens
	Finished  int64 // jobs that KEEP keeps after their end
	Queues    int64 // with their groups
	Keys      int64 // of unique jobs, also those that FOR keeps after the job
	Schedules int64 // also deleted ones that other nodes may not have heard of
	Settings  int64 // the last PAUSE bcast and QPURGE bcast of each queue, and the rules of queues
	Other     int64 // claims, watches, orphan acks, expired lists, and what other nodes have asked for
}

// Total returns the sum of all parts.
func (u *Usage) Total() int64 {
	return u.Jobs + u.Finished + u.Queues + u.Keys + u.Schedules + u.Settings + u.Other
}

// Add adds the usage of another shard.
func (u *Usage) Add(o Usage) {
	u.Jobs += o.Jobs
	u.Finished += o.Finished
	u.Queues += o.Queues
	u.Keys += o.Keys
	u.Schedules += o.Schedules
	u.Settings += o.Settings
	u.Other += o.Other
}

// Used returns the bytes that the shard takes, by the estimate that maxmemory is compared with.
func (s *Table) Used() int64 { return s.used }

// Usage returns the parts of Used.
func (s *Table) Usage() Usage {
	u := s.usage
	u.Jobs = s.used - u.Total()
	return u
}

// account adds bytes to Used and to a part of s.usage. Jobs change only s.used: their part is the rest.
func (s *Table) account(part *int64, bytes int64) {
	*part += bytes
	s.used += bytes
}

// Pressure says how the memory of the whole node compares with maxmemory.
type Pressure uint8

// The levels of Pressure.
const (
	MemoryEnough   Pressure = iota
	MemoryShort             // the node takes no new jobs
	MemoryExceeded          // it uses more than maxmemory
)

// SetPressure says how short the node is of memory from now on.
func (s *Table) SetPressure(p Pressure) { s.pressure = p }

// PartReserve is how many bytes a part of Usage may always have. With it, consumers and operators can go on working
// with a node that jobs have filled.
const PartReserve = 64 << 10

// mayGrow reports whether a command may add to a part of Usage that has so many bytes.
func (s *Table) mayGrow(part int64) bool { return s.pressure < MemoryExceeded || part < PartReserve }

// AccountJobs adds bytes to Usage.Jobs, for what a higher layer keeps about a job. Negative bytes are freed.
func (s *Table) AccountJobs(bytes int64) { s.used += bytes }

// AccountQueues adds bytes to Usage.Queues.
func (s *Table) AccountQueues(bytes int64) { s.account(&s.usage.Queues, bytes) }

// AccountOther adds bytes to Usage.Other.
func (s *Table) AccountOther(bytes int64) { s.account(&s.usage.Other, bytes) }

// Pressure returns how short the node is of memory.
func (s *Table) Pressure() Pressure { return s.pressure }

// MayGrowQueues reports whether a command may add to Usage.Queues.
func (s *Table) MayGrowQueues() bool { return s.mayGrow(s.usage.Queues) }

// MayGrowSettings reports whether a command may add to Usage.Settings.
func (s *Table) MayGrowSettings() bool { return s.mayGrow(s.usage.Settings) }

// MayGrowOther reports whether a command may add to Usage.Other.
func (s *Table) MayGrowOther() bool { return s.mayGrow(s.usage.Other) }
