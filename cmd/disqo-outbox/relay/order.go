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
		w.addGroup(e)
	}
	if e.Key != "" {
		w[maphash.Comparable(seed, lane{queue: e.Queue, key: e.Key})] = struct{}{}
	}
}

// addGroup also applies to the rows without a group. They have no order, but under a quota the oldest should go first.
func (w waiting) addGroup(e table.Entry) { w[maphash.Comparable(seed, groupOf(e))] = struct{}{} }

func (w waiting) has(e table.Entry) bool {
	if len(w) == 0 {
		return false
	}
	_, group := w[maphash.Comparable(seed, groupOf(e))]
	_, key := w[maphash.Comparable(seed, lane{queue: e.Queue, key: e.Key})]
	return group || key
}

// mustWait reports whether a row has to be passed over, and adds it to w if so.
func (r *Relay) mustWait(e table.Entry, w waiting, anyway bool) bool {
	if r.isHeld(groupOf(e)) {
		w.addGroup(e)
	}
	waits := anyway || r.isHeld(scope{queue: e.Queue}) || w.has(e)
	if waits {
		w.add(e)
	}
	return waits
}

// splitRounds puts each row in a later round than the earlier ones of its lanes. If two of them shared a round trip, the first could be
// refused and the second added.
func splitRounds(rows []table.Row) [][]table.Row {
	rounds := [][]table.Row{make([]table.Row, 0, len(rows))}
	next := map[lane]int{}
	for _, row := range rows {
		group := lane{queue: row.Queue, group: row.Group}
		key := lane{queue: row.Queue, key: row.Key}
		n := max(next[group], next[key])
		if n == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[n] = append(rounds[n], row)
		if row.Group != "" {
			next[group] = n + 1
		}
		if row.Key != "" {
			next[key] = n + 1
		}
	}
	return rounds
}
