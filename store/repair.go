package store

import "github.com/disqo/disqo/store/nodeset"

// CheckCopies begins a check of all copies, because nodes were lost, were forgotten or have come. See [protocol.Shard.CheckCopies].
func (s *Shard) CheckCopies(now int64, back, returned nodeset.Set) {
	s.layers.CheckCopies(now, back, returned)
}

// Resume is called when nodes have come that may take copies. See [protocol.Shard.Resume].
func (s *Shard) Resume(now, pos int64, n int, restarted nodeset.Set) int64 {
	return s.layers.Resume(now, pos, n, restarted)
}

// RepairLevel returns how many copies the jobs have that are handled now; 0: they are counted. See [protocol.Shard.RepairLevel].
func (s *Shard) RepairLevel(now int64) (level int, ok bool) { return s.layers.RepairLevel(now) }

// Repair goes on with the present round, for up to n positions and about most bytes. See [protocol.Shard.Repair].
func (s *Shard) Repair(now int64, n int, most int64, fx *Effects) (used int64) {
	return s.layers.Repair(now, n, most, fx)
}

// Repaired returns how many jobs got back the requested number of copies.
func (s *Shard) Repaired() uint64 { return s.layers.Repaired() }

// Repairing reports whether a check of the copies is under way or planned, or has not reached all of its goals.
func (s *Shard) Repairing() bool { return s.layers.Repairing() }

// Verifying reports whether the shard has yet to find out which copies some peers hold.
func (s *Shard) Verifying(peers nodeset.Set) bool { return s.layers.Verifying(peers) }

// ResendCopies is called when links to or from some nodes were replaced. See [protocol.Shard.ResendCopies].
func (s *Shard) ResendCopies(now, pos int64, n int, replaced nodeset.Set) int64 {
	return s.layers.ResendCopies(now, pos, n, replaced)
}

// CountMissing visits up to n jobs from position pos on (0 at first), and returns the position to continue from, -1 at the end.
func (s *Shard) CountMissing(f *Shortfall, pos int64, n int) int64 {
	return s.layers.CountMissing(f, pos, n)
}

// CountMissingResults counts the finished jobs that lack copies, each at only one holder. It returns the next position, or -1 at
// the end.
func (s *Shard) CountMissingResults(f *Shortfall, pos int64, n int) int64 {
	return s.layers.CountMissingResults(f, pos, n)
}

// CountMissingKeys counts the kept keys that lack copies. See [protocol.Shard.CountMissingKeys].
func (s *Shard) CountMissingKeys(f *Shortfall, pos int64, n int) int64 {
	return s.layers.CountMissingKeys(f, pos, n)
}
