package relay

import (
	"hash/maphash"

	"github.com/disqo/disqo/cmd/disqo-outbox/table"
)

// scope is what a refusal holds up: a queue, or one of its groups. For a quota, the rows without a group are a group too.
type scope struct {
	queue, group string
	isGroup      bool
}

func groupOf(e table.Entry) scope { return scope{e.Queue, e.Group, true} }

func (r *Relay) isHeld(s scope) bool { return !r.held[s].IsZero() }

// lane has rows that must become jobs in their order: those of one group, or with one key.
type lane struct{ queue, group, key string }

// waiting has the lanes in which a row has been passed over. It stores hashes, because a search may pass millions of keys.
type waiting map[uint64]struct{}

var seed = maphash.MakeSeed()

func (w waiting) add(e table.Entry) {
	if e.Group != "" {
		w[maphash.Comparable(seed, lane{queue: e.Queue, group: e.Group})] = struct{}{}
	}
	if e.Key != "" {
		w[maphash.Comparable(seed, lane{queue: e.Queue, key: e.Key})] = struct{}{}
	}
}

func (w waiting) has(e table.Entry) bool {
	if len(w) == 0 {
		return false
	}
	_, group := w[maphash.Comparable(seed, lane{queue: e.Queue, group: e.Group})]
	_, key := w[maphash.Comparable(seed, lane{queue: e.Queue, key: e.Key})]
	return group || key
}

// mustWait reports whether a row has to be passed over, and adds it to w if so.
func (r *Relay) mustWait(e table.Entry, w waiting, anyway bool) bool {
	waits := anyway || r.isHeld(scope{queue: e.Queue}) || r.isHeld(groupOf(e)) || w.has(e)
	if waits {
		w.add(e)
	}
	return waits
}

// nextRound takes the first row of each lane. If two of them shared a round trip, the first could be refused and the second added.
func nextRound(rows []table.Row) (round, later []table.Row) {
	round = make([]table.Row, 0, len(rows))
	taken := waiting{}
	for _, row := range rows {
		if taken.has(row.Entry) {
			later = append(later, row)
		} else {
			round = append(round, row)
		}
		taken.add(row.Entry)
	}
	return round, later
}
