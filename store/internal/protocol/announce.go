package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
)

// The holders of a job must know whether a consumer has it, and at which node it waits: otherwise they could not take over
// the right jobs when a node dies. Most jobs are done within moments, so a node collects its announcements and sends only what is
// still true after one or two periods.

// noticePeriod is in milliseconds.
const noticePeriod = 70

// noticeKeep is how many entries an empty list of notices keeps memory for.
const noticeKeep = 1 << 15

// notices has the jobs that were delivered here, or have come here, and whose holders do not know yet.
type notices struct {
	fresh, ripe []notice // of this period, and of the one before
	told        int      // entries of ripe that are done
	at          int64    // when ripe is due; 0: both lists are empty
}

// notice says what state a job was in. If the job has changed since, a later item or message says so.
type notice struct {
	h       uint32
	version table.Version
}

func (s *Shard) noticeOf(h uint32) notice {
	return notice{h, s.Slot(h).Version()}
}

// announceSoon tells the other holders a little later that this node has a job, if that is still so.
func (s *Shard) announceSoon(now int64, h uint32) {
	if s.Copies(h) == nil || s.Slot(h).Retry() == 0 || planted.Is(planted.UntoldDelivery) {
		return
	}
	n := &s.notices
	n.fresh = append(n.fresh, s.noticeOf(h))
	if n.at == 0 {
		n.at = now + noticePeriod
	}
}

// tickNotices makes the announcements that are due, until the outbox is full.
func (s *Shard) tickNotices(now int64, fx *model.Effects) {
	n := &s.notices
	if n.at == 0 || now < n.at {
		return
	}
	for ; n.told < len(n.ripe); n.told++ {
		if len(fx.Outbox.Buf) >= model.MaxOutbox {
			return
		}
		if item := n.ripe[n.told]; s.InUse(item.h) && s.noticeOf(item.h) == item {
			s.announce(now, s.Others(item.h), item.h, fx)
		}
	}
	if cap(n.ripe) > noticeKeep {
		n.ripe = nil
	}
	n.fresh, n.ripe, n.told, n.at = n.ripe[:0], n.fresh, 0, now+noticePeriod
	if len(n.ripe) == 0 {
		n.at = 0
	}
}
