package wire

import (
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/nodeset"
)

var update = flag.Bool("update", false, "add new messages to testdata/messages.txt")

// node is a sender that numbers nodes by the first byte of their ids.
type node struct{ token int64 }

func (node) Number(id nodeset.ID) (nodeset.Node, bool) { return nodeset.Node(id[0]), true }
func (node) ID(number nodeset.Node) nodeset.ID         { return nodeset.ID{byte(number), 19: 0xee} }
func (n node) Nodes() nodeset.Index                    { return n }
func (n node) Token(jobid.ID) int64                    { return n.token }

// examples returns messages of all types. Each field is set in one of them.
func examples() []Message {
	queue := []byte("q")
	id := jobid.New(jobid.Hash16(queue), [2]uint64{1, 2}, [4]byte{3}, 3600, false)
	other := jobid.ID{4, 23: 5}
	third := jobid.ID{6, 23: 7}
	holders := nodeset.Of(0, 2, 70)
	counts := Counts{Nacks: 8, Redeliveries: 9}
	attributes := &Attributes{
		Priority: 10, BackoffFirst: 11, BackoffMax: 12, Generation: 13, MaxTries: 14, Tries: 15, PriorityChanges: 16, BackingOff: true,
		Reason: []byte("why"),
	}
	job := Job{Queue: "q", Body: []byte("body"), Created: 17, TTLLeft: 18, DelayLeft: 19, Delay: 20, Retry: 21, Repl: 22}
	imported := job
	imported.HeadStart = 60
	imported.Imported = true
	plain := Copy{ID: id, Job: job, Holders: holders}
	full := Copy{ID: id, Job: job, Counts: counts, Attributes: attributes, Key: "key", KeyLeft: 23, Holders: holders, Number: 24}
	location := Location{ID: id, Node: 2, Number: 25, Left: 26, Counts: counts, Attributes: &Attributes{Priority: 1, WithoutReason: true}}
	lease := Location{ID: id, Node: 2, Number: 25, Left: 26}
	news := Update{ID: id, Counts: counts, Attributes: attributes, Holders: holders}
	element := Job{Queue: "q", Created: 17, Pushed: 38, Kind: jobkind.Element, TTLLeft: 18, Retry: 21, Repl: 22}
	queued := full
	queued.Job.DelayLeft = 0
	return []Message{
		&ReplJob{plain}, &ReplJob{full}, &YourJob{Copy: queued, Handover: 27, Unasked: true, QueuedAt: 19}, &GotJob{ID: id, Handover: 27},
		&Refused{ID: id, Handover: 27, HoldsCopy: true}, &Holders{ID: id, Holders: holders}, &CheckCopy{ID: id},
		&DoubtCopies{ID: id, Nodes: holders}, &Dropped{ID: id, Holders: holders, AOFIncomplete: true}, &Dropped{ID: id, Asked: true},
		&Surplus{ID: id, Holders: holders}, &Moved{ID: id, OldID: other, Job: job, Holders: holders},
		&Queued{Location: location, ByClient: true}, &Leased{Location: lease, Holders: holders},
		&Leased{Location: location, Holders: holders, ByClient: true, BackingOff: true},
		&WillQueue{ID: id, Number: 25, Attributes: attributes, Locate: true}, &WillQueue{ID: id, AOFComplete: true},
		&Absent{ID: id, Number: 25, Holders: holders}, &Enqueue{ID: id, Number: 25, DelayLeft: 19, Attributes: attributes},
		&news, &GotUpdate{Update: news, Known: true}, &GotUpdate{ID: id},
		&SetAck{ID: id, Holders: holders, Deleted: true}, &SetAck{ID: id, Holders: holders, FreeKey: true},
		&OrphanAck{ID: id, Token: 28, Keep: true}, &OrphanAck{ID: id, Deleted: true}, &GotAck{ID: id, Known: true},
		&DelJob{ID: id, Deleted: true}, &DelJob{ID: id, FreeKey: true},
		&Watch{ID: id}, &Ended{ID: id, Outcome: Died, Queue: queue, Reason: []byte("why")}, &Ended{ID: id, Outcome: Unknown},
		&NeedJobs{Queue: queue, Count: 29}, &NeedJobs{Queue: queue, Polls: true}, &Pause{Queue: queue, State: 2, At: 30, TubeAt: 30},
		&Purge{Queue: queue, Classes: 31, Until: 32}, &Schedule{Name: queue, Text: "text", At: 33, LastRun: 34, Runs: 35},
		&Schedule{Name: queue, At: 33}, &Resend{},
		&Claim{ID: id, Round: 36, Queue: queue, Key: "key", TakenBy: other}, &Claimed{ID: id, Round: 36, TakenBy: other, Kept: true, Quiet: true},
		&Claimed{ID: id, Ended: third, Freed: true}, &Claimed{ID: id, Busy: true},
		&Revised{ID: id, Revision: 1 << 60, Job: job, Told: holders}, &HasRevision{ID: id, Revision: 1 << 60, Asks: true},
		&HasRevision{ID: id, Revision: 1 << 60, Asks: true, NoRoom: true},
		&WillQueue{ID: id, Attributes: &Attributes{WithoutReason: true, Revision: 1 << 60}},
		&ReplJob{Copy{ID: id, Job: element, Holders: holders}}, &Moved{ID: id, OldID: other, Job: element, Holders: holders},
		&Purge{Queue: queue, Classes: 31, Until: 32, Fresh: true},
		&NeedEarlier{Queue: queue, Count: 29, Priority: 10, Created: 39, Round: 40},
		&ReplJob{Copy{ID: id, Job: job, Holders: holders, Leased: true}},
		&WillQueue{ID: id, Takeover: true}, &WillQueue{ID: id, Audit: true}, &Delayed{ID: id},
		&Stopping{Round: 36}, &Staying{Round: 36, Stays: true}, &NeedKeys{}, &SentKeys{},
		&KeptKey{ID: id, Queue: queue, Key: "key", Added: 39, Left: 23, Copies: 3},
		&ReplJob{Copy{ID: id, Job: Job{Queue: "q", Created: 17, Pushed: 38, Kind: jobkind.Element, Retry: 21, Repl: 22, Tail: 2}, Holders: holders}},
		&ReplJob{Copy{ID: id, Job: Job{Queue: "q", Created: 17, Pushed: 38, Kind: jobkind.Element, Retry: 21, Repl: 22, Expiring: true}, Holders: holders, ForLeader: true}},
		&List{Queue: queue, Tail: 1, Expires: 41, Sent: 42, Stamp: 43, Element: other}, &GiveBack{ID: id, Lease: 44, Turn: 5},
		&ReplJob{Copy{ID: id, Job: job, Holders: holders, Attributes: &Attributes{Keep: 45, DiedAt: 46, Reason: []byte("why")}, Key: "key"}},
		&SetAck{ID: id, Holders: holders, End: &End{Fate: Deleted, At: 47, Left: 48}},
		&OrphanAck{ID: id, Token: 28, End: &End{At: 47, Result: []byte{}}}, &Ended{ID: id, Outcome: Done, Result: []byte("result")},
		&Finished{ID: id, Job: job, Counts: counts, Attributes: attributes, Key: "key", Holders: holders, End: End{At: 47, Left: 48, Result: []byte("result")}},
		&Rules{Name: queue, Text: "text", At: 49}, &Rules{Name: queue, At: 49},
		&ReplJob{Copy{ID: id, Job: job, Holders: holders, Attributes: &Attributes{Group: []byte("group"), Reason: []byte("why"), WaitsElsewhere: true, RestsGroup: true}, Key: "key"}},
		&Finished{ID: id, Job: job, Attributes: &Attributes{Keep: 45, Reason: []byte("why"), Group: []byte("group")}, Holders: holders, End: End{At: 47, Left: 48}},
		&Refused{ID: id, QueuedAt: 19},
		&RateUse{Queue: queue, At: 49, Next: 50, Until: 51},
		&LastFailure{ID: id, At: 52, Worker: "worker", Trace: []byte("why\nwhere"), Crashed: true, Crashes: 53, Kicks: 54},
		&Delayed{ID: id, Adopted: true}, &Delayed{ID: id, MayYield: true},
		&SetAck{ID: id, Holders: holders, Cutoff: BeforeImports}, &OrphanAck{ID: id, Cutoff: 55 << 36}, &DelJob{ID: id, Cutoff: 56 << 36},
		&Moved{ID: id, OldID: other, Job: job, Holders: holders, Cutoff: 57 << 36}, &CheckCopy{ID: id, ImportedAt: 58, Expires: 59},
		&ReplJob{Copy{ID: id, Job: imported, Holders: holders}}, &ReplJob{Copy{ID: id, Job: imported, Attributes: attributes, Holders: holders}},
	}
}

func TestMessagesArriveAsSent(t *testing.T) {
	t.Parallel()
	seen := map[Kind]bool{KindStats: true, KindPublish: true, KindBundle: true, KindLead: true, KindGather: true, KindForward: true, KindSubscribers: true, KindAsk: true,
		KindSurvey: true, KindCommand: true, KindClock: true, KindCoverage: true, KindErase: true}
	for _, m := range examples() {
		for _, token := range []int64{0, 37} {
			data, kind := Append(nil, m, node{token})
			got, err := Decode(kind, data, node{})
			require.NoError(t, err)
			want := Wrap(m)
			if want.ID != (jobid.ID{}) && kind != KindSetAck && kind != KindFinished {
				want.Token = token
			}
			require.Equal(t, want, got)
			seen[kind.Bare()] = true
		}
	}
	for kind := range endOfKinds {
		require.Equal(t, kind.Known(), seen[kind], "kind %d has an example", kind)
	}
}

// Nodes of the previous release read these bytes, so a line of the file may change only in what they ignore.
func TestEncodingIsUnchanged(t *testing.T) {
	t.Parallel()
	const path = "testdata/messages.txt"
	var lines strings.Builder
	for _, m := range examples() {
		data, kind := Append(nil, m, node{37})
		fmt.Fprintln(&lines, kind, uint8(kind), hex.EncodeToString(data))
	}
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(lines.String()), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, strings.ReplaceAll(string(want), "\r", ""), lines.String())
}

// A message that is cut short is refused, unless only its optional end is missing.
func TestShortMessages(t *testing.T) {
	t.Parallel()
	for _, m := range examples() {
		p := m.pack()
		p.stamp = 0
		p.text = ""
		p.end = nil
		data := p.append(nil, node{})
		for n := range data {
			e, err := Decode(p.kind, data[:n], node{})
			require.ErrorIs(t, err, ErrCorrupt, "%v of %d bytes", p.kind, n)
			require.Nil(t, e.Message)
		}
	}
}

// An id of zeros stands for no job.
func TestImpossibleJobs(t *testing.T) {
	t.Parallel()
	for says, spoil := range map[string]func(*ReplJob){
		"an id of zeros": func(m *ReplJob) {
			m.ID = jobid.ID{}
			m.Job.Queue = ""
			m.Job.Retry = 0
		},
		"is of another queue": func(m *ReplJob) { m.Job.Queue = "other" },
		"contradicts the id":  func(m *ReplJob) { m.Job.Retry = 0 },
		"with 0 copies":       func(m *ReplJob) { m.Job.Repl = 0 },
		"a time of -1 ms":     func(m *ReplJob) { m.Job.TTLLeft = -1 },
	} {
		m := examples()[0].(*ReplJob)
		spoil(m)
		data, kind := Append(nil, m, node{})
		_, err := Decode(kind, data, node{})
		require.ErrorIs(t, err, ErrCorrupt)
		require.ErrorContains(t, err, says)
	}
}
