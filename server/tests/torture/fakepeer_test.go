//go:build linux && torture

package torture

import (
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
	"github.com/disqo/disqo/server/tests/servertest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// fakePeer is a broker whose only peer is down, and a test that acts as this peer. Without cluster-secret the broker
// cannot tell them apart.
type fakePeer struct {
	p        *servertest.Process
	c        *servertest.Client
	bus      string
	self, id nodeset.ID // the IDs of the broker and the peer

	mu       sync.Mutex
	messages map[wire.Kind][][]byte // what the broker sent to the peer
}

func newFakePeer(t *testing.T, directives ...string) *fakePeer {
	t.Helper()
	directives = append(directives, "--command-scope", "node") // the fake peer answers no questions
	a, b := twoBrokers(t, append(directives, "--cluster-node-timeout", "60000")...)
	l := &fakePeer{p: a, c: a.Dial(t), bus: busAddr(t, a), messages: map[wire.Kind][][]byte{}}
	at := busAddr(t, b)
	l.self = nodeID(t, l.c.Self().ID)
	l.id = nodeID(t, b.Dial(t).Self().ID)
	b.Kill(t)
	listenAs(t, at, l.id[:], func(typ byte, payload []byte) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.messages[wire.Kind(typ)] = append(l.messages[wire.Kind(typ)], payload)
	})
	servertest.Until(t, "the broker has a link to the fake peer", waitTimeout, func() bool { return l.received(linkHello) > 0 && l.c.Linked(1) })
	return l
}

// received returns how many messages of a kind the peer received.
func (l *fakePeer) received(k wire.Kind) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.messages[k])
}

func (l *fakePeer) dial(t *testing.T) *peerLink {
	t.Helper()
	return dialAs(t, l.bus, l.id[:])
}

// messageErrors returns how many messages were invalid, and how many had an unknown kind.
func (l *fakePeer) messageErrors(t *testing.T) (refused, unknown int) {
	t.Helper()
	return info(t, l.c, "cluster", "link_messages_refused"), info(t, l.c, "cluster", "link_messages_unknown")
}

// messagesAbout returns one message of each kind about a job.
func (l *fakePeer) messagesAbout(t *testing.T, job, queue string) (list []*message) {
	t.Helper()
	for _, k := range kinds() {
		list = append(list, &message{
			kind: k, id: binaryID(t, job), who: l.id, left: 1000, holders: []nodeset.ID{l.self, l.id}, count: 1, queue: queue,
			job: jobPart{created: 1, expires: 3_600_000, next: 1, retry: 60, repl: 2, body: "body"},
		})
	}
	return list
}

// A frame that no node sends closes the link, and has no other effect.
func TestPeerWithDamagedFrames(t *testing.T) {
	l := newFakePeer(t)
	job := l.c.Job("mine", "body", "REPLICATE", "1")
	good := (&message{kind: wire.KindNeedJobs, queue: "none", count: 1}).frame()
	length := func(n uint32) []byte {
		return append(binary.LittleEndian.AppendUint32(nil, n), 0, 0, 0, 0, 1, byte(wire.KindDelJob))
	}
	flipped := (&message{kind: wire.KindDelJob, id: binaryID(t, job)}).frame()
	flipped[4] ^= 1
	const most = 513 << 20 // see package replication: the largest job with everything around it
	before := measureUsage(t, l.p, l.c)
	for _, test := range []struct {
		name, why string
		in        []byte
	}{
		{"length 0", "a frame's length is 0", length(0)},
		{"length 1", "a frame's length is 1", length(1)},
		{"length just above the limit", "a frame's length is 537919489", length(most + 1)},
		{"length 2^31", "a frame's length is 2147483648", length(1 << 31)},
		{"length 2^32-1", "a frame's length is 4294967295", length(math.MaxUint32)},
		{"checksum", "checksum", flipped},
		{"version 0", "version 0", frameOf(0, byte(wire.KindDelJob), flipped[10:])},
		{"version 3", "version 3", frameOf(3, byte(wire.KindDelJob), flipped[10:])},
		{"version 255", "version 255", frameOf(255, byte(wire.KindDelJob), flipped[10:])},
		{"hello again", "type 1", linkFrame(linkHello, helloOf(l.id[:], clusterName))},
		{"pong", "type 3", linkFrame(linkPong, make([]byte, 8))},
		{"bye", "so long", linkFrame(linkBye, []byte("so long"))},
	} {
		p := l.dial(t)
		p.send(t, good, test.in, flipped)
		p.expectBye(t, test.why)
		require.Contains(t, l.c.Do("SHOW", job), "queued", test.name)
	}
	// The broker waits for the rest of the largest allowed frame, but uses only memory for what it received.
	for range 20 {
		p := l.dial(t)
		p.send(t, length(most), make([]byte, mib))
		_ = p.Close()
	}
	before.checkRecovered(t, l.p, l.c, 64*mib)
}

// timeFields are the fields of SHOW that change with the time.
var timeFields = regexp.MustCompile(`within\r\n:\d+`)

// A message that is cut off, that announces more data than it has, or that contradicts itself, is ignored and counted.
// The job it is about does not change.
func TestPeerWithWrongCounts(t *testing.T) {
	l := newFakePeer(t)
	const jobs = 50
	var ids []string
	for range jobs {
		ids = append(ids, l.c.Job("mine", "body", "REPLICATE", "1", "RETRY", "60"))
	}
	shown := func() string { return timeFields.ReplaceAllString(l.c.Do("SHOW", ids[0]), "") }
	was := shown()
	before := measureUsage(t, l.p, l.c)
	p := l.dial(t)

	var frames [][]byte
	for _, typ := range []byte{7, 8, 9} { // reserved for later versions of links
		frames = append(frames, linkFrame(typ, []byte("x")))
	}
	kinds := 0
	for typ := int(wire.LastKind) + 1; typ <= 255; typ++ {
		if !wire.Kind(typ).Known() { // the known ones have tagged fields
			frames = append(frames, linkFrame(byte(typ), []byte(strings.Repeat("x", typ))))
			kinds++
		}
	}
	p.send(t, frames...)
	p.sync(t)
	refused, unknown := l.messageErrors(t)
	require.Equal(t, 0, refused)
	require.Equal(t, kinds, unknown)

	frames = frames[:0]
	for _, m := range l.messagesAbout(t, ids[0], "mine") {
		whole := m.payload()
		for n := range whole {
			frames = append(frames, linkFrame(byte(m.kind), whole[:n]))
		}
	}
	p.send(t, frames...)
	p.sync(t)
	sent := len(frames)
	refused, _ = l.messageErrors(t)
	require.Equal(t, sent, refused)
	t.Logf("%d messages that are cut off", sent)

	// The positions of the counts.
	holders := 3 + 24
	queue := 3 + 24 + 4
	body := 0
	le := binary.LittleEndian
	for _, m := range l.messagesAbout(t, ids[0], "mine") {
		wrong := func(at int, value uint32, size int) {
			b := m.payload()
			if size == 2 {
				le.PutUint16(b[at:], uint16(value))
			} else {
				le.PutUint32(b[at:], value)
			}
			p.send(t, linkFrame(byte(m.kind), b))
			sent++
		}
		parts := partsOf[m.kind]
		if parts&partHolders != 0 {
			at := holders
			if parts&partState != 0 {
				at += 28
			}
			if parts&partNumber != 0 {
				at += 4
			}
			if parts&partCounts != 0 {
				at += 4
			}
			for _, n := range []uint32{100, 4096, 4097, math.MaxUint16} {
				wrong(at, n, 2)
			}
			if parts&partJob != 0 {
				queue = at + 2 + 2*20 + 34
				body = queue + 2
				wrong(queue, 9, 2)
				wrong(queue, 3, 2) // the name is then that of another queue
				wrong(queue, 0, 2)
				wrong(queue, math.MaxUint16, 2)
				wrong(body, 5, 4)
				wrong(body, 1<<31, 4)
				wrong(body, math.MaxUint32, 4)
			}
		}
		if parts&partQueue != 0 {
			at := 3 + 24 + 4
			if parts&partState != 0 {
				at += 28
			}
			wrong(at, 5, 2)
			wrong(at, math.MaxUint16, 2)
		}
		if parts != 0 { // without the flags of its parts
			b := m.payload()
			b[0] = 0
			p.send(t, linkFrame(byte(m.kind), b))
			sent++
		}
	}
	job := func(change func(m *message)) {
		for _, k := range []wire.Kind{wire.KindReplJob, wire.KindYourJob} {
			m := l.messagesAbout(t, ids[0], "mine")[k-wire.KindReplJob]
			change(m)
			p.send(t, m.frame())
			sent++
		}
	}
	job(func(m *message) { m.id = jobid.ID{} })
	job(func(m *message) { m.id[0] ^= 1 }) // the hash of the queue
	job(func(m *message) { m.queue = "other" })
	job(func(m *message) { m.job.retry = 0 }) // the ID says at least once
	job(func(m *message) { m.id[23] &^= 1 })  // the ID says at most once
	job(func(m *message) { m.job.repl = 0 })
	for _, never := range []uint64{1 << 46, math.MaxInt64, 1 << 63, math.MaxUint64} {
		job(func(m *message) { m.job.expires = never })
		job(func(m *message) { m.job.next = never })
		if never > math.MaxInt64 {
			job(func(m *message) { m.job.created = never })
		}
		for _, m := range l.messagesAbout(t, ids[0], "mine") {
			if partsOf[m.kind]&partState != 0 {
				m.left = never
				p.send(t, m.frame())
				sent++
			}
		}
	}
	p.sync(t)
	refused, _ = l.messageErrors(t)
	require.Equal(t, sent, refused)

	require.Equal(t, was, shown())
	require.Equal(t, jobs, info(t, l.c, "default", "registered_jobs"))
	require.Equal(t, fmt.Sprintf(":%d\r\n", jobs), l.c.Do("QLEN", "mine"))
	_ = p.Close()
	before.checkRecovered(t, l.p, l.c, 64*mib)
	quietLog(t, l.p)
}

// Messages with extreme but allowed values do no harm: times and numbers at their limits, and unknown holders.
func TestPeerWithExtremeValues(t *testing.T) {
	t.Parallel()
	l := newFakePeer(t)
	const jobs = 200
	var ids []string
	for range jobs {
		ids = append(ids, l.c.Job("mine", "body", "REPLICATE", "1", "RETRY", "1"))
	}
	before := measureUsage(t, l.p, l.c)
	p := l.dial(t)

	const last = 1<<46 - 1 // the latest time that a job can have
	rng := seed.Rand(t)
	copies := 0
	for _, change := range []func(j *jobPart){
		func(j *jobPart) { j.expires = 0 },
		func(j *jobPart) { j.expires = last },
		func(j *jobPart) { j.next = last },
		func(j *jobPart) { j.created = math.MaxInt64 },
		func(j *jobPart) { j.retry = math.MaxUint32 },
		func(j *jobPart) { j.delay = math.MaxUint32 },
		func(j *jobPart) { j.repl = math.MaxUint16 },
		func(j *jobPart) {
			*j = jobPart{math.MaxInt64, last, last, math.MaxUint32, math.MaxUint32, math.MaxUint16, ""}
		},
	} {
		for _, k := range []wire.Kind{wire.KindReplJob, wire.KindYourJob} {
			m := l.messagesAbout(t, ids[0], "theirs")[k-wire.KindReplJob]
			m.id = jobid.New(jobid.Hash16([]byte("theirs")), [2]uint64{rng.Uint64(), rng.Uint64()}, [4]byte(l.id[:4]), 86_400, false)
			change(&m.job)
			p.send(t, m.frame(), m.frame())
			copies++
		}
	}
	for _, left := range []uint64{0, last} {
		for _, m := range l.messagesAbout(t, ids[0], "mine") {
			if partsOf[m.kind]&partState != 0 {
				for _, number := range []uint32{0, math.MaxInt32, 1 << 31, math.MaxUint32} {
					m.left = left
					m.number = number
					p.send(t, m.frame())
				}
			}
		}
	}
	p.sync(t)
	refused, _ := l.messageErrors(t)
	require.Zero(t, refused)
	require.Equal(t, "+none\r\n", l.c.Do("PAUSE", "mine", "none"), "one of the messages has paused the queue")
	require.LessOrEqual(t, info(t, l.c, "default", "registered_jobs"), jobs+copies)
	checkAlive(t, l.p)

	used := cpu(t, l.p)
	var from uint32
	for k, n := range map[wire.Kind]int{wire.KindHolders: 4096, wire.KindSetAck: 1000} {
		m := l.messagesAbout(t, ids[1], "mine")[k-wire.KindReplJob]
		m.id = binaryID(t, ids[1])
		if k == wire.KindSetAck { // about an unknown job
			m.id[5]++
		}
		m.holders = inventedIDs(n, &from)
		p.send(t, m.frame())
		p.sync(t)
		t.Logf("%s with %d new nodes: %v of processor time so far", k, n, cpu(t, l.p)-used)
		checkAlive(t, l.p)
	}
	require.Less(t, cpu(t, l.p)-used, 10*time.Second)

	m := &message{kind: wire.KindNeedJobs, queue: "mine", count: math.MaxUint32}
	p.send(t, m.frame())
	p.sync(t)
	servertest.Until(t, "the broker gives jobs away", waitTimeout, func() bool { return l.received(wire.KindYourJob) >= jobs/4 })
	given := l.received(wire.KindYourJob)
	t.Logf("NEEDJOBS for 2^32-1 of %d jobs: it gave %d away", jobs, given)
	require.LessOrEqual(t, given, model.MaxGiven)
	p.send(t, (&message{kind: wire.KindNeedJobs, queue: "mine", count: 0}).frame())
	p.sync(t)
	_ = p.Close()

	// The peer did nothing with the jobs, so all of them are delivered again.
	seen := map[string]bool{}
	w := dial(t, l.p.Addr)
	for len(seen) < jobs {
		_, err := fmt.Fprintf(w, "GETJOB COUNT %d FROM mine\r\n", jobs)
		require.NoError(t, err)
		got, _, err := w.readJobs()
		require.NoError(t, err, "%d of %d", len(seen), jobs)
		for _, id := range got {
			seen[id] = true
			require.Contains(t, ":0 :1", strings.TrimSpace(l.c.Do("ACKJOB", id)))
		}
	}
	w.reset()
	before.checkRecovered(t, l.p, l.c, 64*mib)
}

// Invented nodes cost little, and other nodes can still join.
func TestPeerThatInventsNodes(t *testing.T) {
	l := newFakePeer(t)
	id := binaryID(t, l.c.Job("mine", "body", "REPLICATE", "1"))
	id[5]++ // no job has this ID
	p := l.dial(t)
	used := cpu(t, l.p)
	var from uint32
	for range 8 {
		p.send(t, (&message{kind: wire.KindHolders, id: id, holders: inventedIDs(4096, &from)}).frame())
		p.sync(t)
	}
	used = cpu(t, l.p) - used
	t.Logf("%v of processor time for %d nodes", used, from)
	require.Less(t, used, time.Second)
	third := start(t, "--cluster-name", clusterName)
	l.c.Meet(third.Dial(t))
	servertest.Until(t, "a third node has joined", waitTimeout, func() bool { return l.c.Linked(2) })
}

// Long names of invented queues use little memory beside the memory that maxmemory limits.
func TestPeerWithLongNames(t *testing.T) {
	t.Parallel()
	for _, k := range []wire.Kind{wire.KindNeedJobs, wire.KindPause} {
		t.Run(k.String(), func(t *testing.T) {
			l := newFakePeer(t, "--maxmemory", "16mb")
			before := measureUsage(t, l.p, l.c)
			p := l.dial(t)
			for i := range 3000 {
				m := &message{kind: k, count: 1, queue: fmt.Sprintf("%05d", i) + strings.Repeat("x", 60_000)}
				p.send(t, m.frame())
			}
			p.sync(t)
			p.send(t, (&message{kind: wire.KindPause, count: 1, queue: "mine"}).frame())
			p.sync(t)
			require.Equal(t, "+in\r\n", l.c.Do("PAUSE", "mine", "state"), "a queue with a normal name still works")
			_ = p.Close()
			before.checkRecovered(t, l.p, l.c, 64*mib)
		})
	}
}
