package stats

import (
	"testing"

	"github.com/disqo/disqo/store/wire/wiretest"
)

func TestPinnedMessages(t *testing.T) {
	t.Parallel()
	q := Queue{
		Queued: 1, Active: 2, Delayed: 3, Dead: 4, Consumers: 5, Oldest: 6, In: 7, Out: -8, InRate: 9, OutRate: 10,
		Expired: 11, Copies: 12, CopyBytes: 13, Groups: 14, Obstacle: 15, Retrying: 16, Done: 17, Failed: 18, DoneRate: 19, FailedRate: 20,
		Recent: Recent{Done: 21, Failed: 22, At: 23, FailingSince: 24}, Sorted: 25, Memory: 260,
	}
	entries := []entry{{name: "own", Queue: q}, {name: "total", total: true, Queue: q}}
	wiretest.Message(t, "queues", entries, encode(entries...)[0], decodeAll)

	control := func(name string, kind byte, digest uint64) {
		w := writer{send: func(payload []byte) { wiretest.Bytes(t, name, payload) }}
		w.sendControl(kind, digest)
	}
	for _, e := range entries {
		d := digestOf(e.name, e.total, &e.Queue)
		control("basic digest, "+e.name, controlDigest, d.basic)
		control("full digest, "+e.name, controlDigest, d.full)
	}
	control("repeat", controlRepeat, 1)
}
