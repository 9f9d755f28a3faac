package node

import (
	"cmp"
	"hash/crc32"
	"slices"

	"github.com/disqo/disqo/store"
)

// QueuePosition returns the position of a queue in a scan of the cluster. It is like that of a job, with a hash of the name.
func QueuePosition(name string) uint64 {
	return sectionStart(store.Hash16([]byte(name))) | uint64(crc32.ChecksumIEEE([]byte(name)))
}

// QueueShare is what a node has of a queue.
type QueueShare struct {
	Name     string
	Position uint64
	Len      int // queued jobs, with those that this node counts for a node that is gone
	Rate     int // as in QueueStat
}

// sharesBytes is the size of the names at which FindQueueShares stops.
const sharesBytes = 1 << 20

// FindQueueShares is FindJobs for the queues that are live or have jobs. visible runs under a shard's lock.
func (n *Node) FindQueueShares(from uint64, limit int, visible func(name string) bool) (shares []QueueShare, next uint64) {
	for size := 0; from < EndPosition; from = sectionEnd(from) {
		section := n.queueSharesFrom(from, visible)
		for i, q := range section {
			if full := len(shares) >= limit || size >= sharesBytes; full && (i == 0 || q.Position != section[i-1].Position) {
				return shares, q.Position
			}
			shares, size = append(shares, q), size+len(q.Name)
		}
	}
	return shares, EndPosition
}

// queueSharesFrom returns the queues from a position to the end of its section, in order.
func (n *Node) queueSharesFrom(from uint64, visible func(name string) bool) (shares []QueueShare) {
	first, last := n.shardsAt(from)
	n.scan(0, -1, first, last, func(s *store.Shard, pos int64, k int, _ *bool) (int64, int) {
		return s.ScanQueues(n.clock.Now(), pos, k, true, func(q store.QueueStat) bool {
			jobs := &q.Counts.Jobs
			exists := q.Live || jobs[store.ClassActive]+jobs[store.ClassDelayed]+jobs[store.ClassWaiting] > 0
			if at := QueuePosition(q.Name); exists && at >= from && at>>sumBits == from>>sumBits && visible(q.Name) {
				shares = append(shares, QueueShare{q.Name, at, q.Len + q.Inherited.Queued, q.Rate})
			}
			return true
		})
	})
	slices.SortFunc(shares, func(a, b QueueShare) int { return cmp.Compare(a.Position, b.Position) })
	return shares
}
