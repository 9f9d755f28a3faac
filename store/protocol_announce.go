package store

import "github.com/disqo/disqo/store/planted"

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
	h     uint32
	ctime uint32 // its low bits
	state jobState
	flags uint8 // of its slot, with the number of the delivery
}

func (s *protocol) noticeOf(h uint32) notice {
	j := s.slots.get(h)
	return notice{h, uint32(j.ctime), j.state, j.flags}
}

// announceSoon tells the other holders a little later that this node has a job, if that is still so.
func (s *protocol) announceSoon(now int64, h uint32) {
	if s.slots.copies(h) == nil || s.slots.get(h).retry == 0 || planted.Is(planted.UntoldDelivery) {
		return
	}
	n := &s.notices
	if n.fresh = append(n.fresh, s.noticeOf(h)); n.at == 0 {
		n.at = now + noticePeriod
	}
}

// tickNotices makes the announcements that are due, until the outbox is full.
func (s *protocol) tickNotices(now int64, fx *Effects) {
	n := &s.notices
	if n.at == 0 || now < n.at {
		return
	}
	for ; n.told < len(n.ripe); n.told++ {
		if len(fx.Outbox.Buf) >= maxOutbox {
			return
		}
		if item := n.ripe[n.told]; s.slots.has(item.h) && s.noticeOf(item.h) == item {
			s.announce(now, s.others(item.h), item.h, fx)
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
