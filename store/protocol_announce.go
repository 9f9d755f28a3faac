package store

import "github.com/disqo/disqo/store/planted"

// The holders of a job must know whether a consumer has it, and at which node it waits: otherwise they could not take over
// the right jobs when a node dies. Most jobs are done within moments, so a node collects its news and tells only what is
// still true after one or two periods.

// newsPeriod is in milliseconds.
const newsPeriod = 70

// newsKeep is how many entries an empty list of news keeps memory for.
const newsKeep = 1 << 15

// news has the jobs that were delivered here, or have come here, and whose holders do not know yet.
type news struct {
	fresh, ripe []newsItem // of this period, and of the one before
	told        int        // entries of ripe that are done
	at          int64      // when ripe is due; 0: both lists are empty
}

// newsItem says what state a job was in. If the job has changed since, a later item or message says so.
type newsItem struct {
	h     uint32
	ctime uint32 // its low bits
	state State
	flags uint8 // of its slot, with the number of the delivery
}

func (s *jobTable) newsOf(h uint32) newsItem {
	j := s.slots.get(h)
	return newsItem{h, uint32(j.ctime), j.state, j.flags}
}

// announceSoon tells the other holders a little later that this node has a job, if that is still so.
func (s *protocol) announceSoon(now int64, h uint32) {
	if s.slots.copies(h) == nil || s.slots.get(h).retry == 0 || planted.Is(planted.UntoldDelivery) {
		return
	}
	n := &s.news
	if n.fresh = append(n.fresh, s.newsOf(h)); n.at == 0 {
		n.at = now + newsPeriod
	}
}

// tickNews makes the announcements that are due, until the outbox is full.
func (s *protocol) tickNews(now int64, fx *Effects) {
	n := &s.news
	if n.at == 0 || now < n.at {
		return
	}
	for ; n.told < len(n.ripe); n.told++ {
		if len(fx.Outbox.Buf) >= maxOutbox {
			return
		}
		if item := n.ripe[n.told]; s.slots.has(item.h) && s.newsOf(item.h) == item {
			s.announce(now, s.others(item.h), item.h, fx)
		}
	}
	if cap(n.ripe) > newsKeep {
		n.ripe = nil
	}
	n.fresh, n.ripe, n.told, n.at = n.ripe[:0], n.fresh, 0, now+newsPeriod
	if len(n.ripe) == 0 {
		n.at = 0
	}
}
