package clustered

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
	"github.com/disqo/disqo/server/tests/servertest"
	"github.com/disqo/disqo/store/wire"
)

// framesOf splits the recorded bytes of a link into frames.
func framesOf(t *testing.T, b []byte) (list [][]byte) {
	t.Helper()
	require.Equal(t, byte('D'), b[0])
	for b = b[1:]; len(b) >= 8; {
		n := 8 + int(binary.LittleEndian.Uint32(b))
		if n > len(b) {
			break // the recording ends within a frame
		}
		list = append(list, b[:n])
		b = b[n:]
	}
	return list
}

func typeOf(frame []byte) byte { return frame[9] }

// nextFrame reads a frame.
func nextFrame(t *testing.T, nc net.Conn) []byte {
	t.Helper()
	b := make([]byte, 8)
	_, err := io.ReadFull(nc, b)
	require.NoError(t, err)
	b = append(b, make([]byte, binary.LittleEndian.Uint32(b))...)
	_, err = io.ReadFull(nc, b[8:])
	require.NoError(t, err)
	return b
}

const (
	helloFrame = 1 + iota
	pingFrame
	pongFrame
)

// replayTo connects to the bus of a node as another node, whose hello was recorded. It sends the frames, and waits
// until the node has handled them.
func (s *testCluster) replayTo(node int, hello []byte, frames [][]byte) {
	t := s.t
	t.Helper()
	nc := s.dialBus(node)
	defer func() { _ = nc.Close() }()
	_, err := nc.Write(append([]byte{'D'}, hello...))
	require.NoError(t, err)
	require.EqualValues(t, helloFrame, typeOf(nextFrame(t, nc)))
	_, err = nc.Write(append(slices.Concat(frames...), frame(pingFrame, []byte("all?"))...))
	require.NoError(t, err)
	require.EqualValues(t, pongFrame, typeOf(nextFrame(t, nc)))
}

// traffic has the messages and the jobs of a cluster of three nodes, whose node 1 has stopped.
type traffic struct {
	*testCluster
	forgotten         map[string]bool // acknowledged, and no node knows them any more
	ackedWithoutNode1 map[string]bool // acknowledged, but node 1 does not know that
	undelivered       map[string]bool // never delivered
	atMostOnce        map[string]bool // at-most-once jobs that were delivered
	hellos            map[int][]byte  // the first frame of node 1 to each other node
	sent              [][]byte        // what node 1 sent to node 0
}

func recordTraffic(t *testing.T) *traffic {
	t.Helper()
	recorded := record(t)
	s := cluster(t, 3, "--shutdown-timeout", "0") // a node that stops must not hand over its jobs
	tr := &traffic{testCluster: s, forgotten: map[string]bool{}, ackedWithoutNode1: map[string]bool{}, undelivered: map[string]bool{}, atMostOnce: map[string]bool{}, hellos: map[int][]byte{}}
	for i := range 20 {
		for at, queue := range []string{"a", "b", "c"} {
			s.c[at].Job(queue, fmt.Sprint(i), "REPLICATE", "3", "RETRY", "1")
		}
		tr.undelivered[s.c[1].Job("left", fmt.Sprint(i), "REPLICATE", "3", "RETRY", "1")] = true
		tr.ackedWithoutNode1[s.c[1].Job("spent", fmt.Sprint(i), "REPLICATE", "3", "RETRY", "1")] = true
		tr.atMostOnce[s.c[1].Job("once", fmt.Sprint(i), "REPLICATE", "1", "RETRY", "0")] = true
	}
	consume := func(at int, queue string) {
		for range 20 {
			j := s.c[at].GetOne(queue)
			s.c[at].Do("ACKJOB", j.ID)
			if !tr.atMostOnce[j.ID] {
				tr.forgotten[j.ID] = true
			}
		}
	}
	consume(1, "a") // these jobs move from their node to the one with the consumer
	consume(0, "b")
	consume(0, "once")
	consume(2, "c")
	require.Len(t, tr.forgotten, 60)
	for id := range tr.forgotten {
		s.waitGone(id)
	}
	for _, at := range []int{0, 2} {
		for _, b := range recorded.links(s.nodes[1].IP(), s.bus(at), plainLink) {
			for _, f := range framesOf(t, b) {
				switch typ := typeOf(f); {
				case typ == helloFrame:
					tr.hellos[at] = f
				case typ >= byte(wire.KindReplJob) && at == 0:
					tr.sent = append(tr.sent, f)
				}
			}
		}
	}
	require.Len(t, tr.hellos, 2)
	s.nodes[1].Stop(t)
	for id := range tr.ackedWithoutNode1 {
		require.Equal(t, ":1\r\n", s.c[0].Do("ACKJOB", id))
		s.eventually("both nodes know it", func() bool { return s.state(0, id) == "acked" && s.state(2, id) == "acked" })
	}
	return tr
}

// If frames of a peer come again, in any order, no waiting job is lost. A job does not come back while a node knows its
// acknowledgement. If no node knows the job any more, a repeated copy creates it again. An at-most-once job that is
// given away a second time is created again too. In practice TCP and the session number prevent such repetitions, and
// cluster-secret prevents attacks.
func TestReplayedFrames(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		tr := recordTraffic(t)
		kinds := map[wire.Kind]int{}
		for _, f := range tr.sent {
			kinds[wire.Kind(typeOf(f))]++
		}
		t.Logf("%d frames: %v", len(tr.sent), kinds)
		for _, k := range []wire.Kind{wire.KindReplJob, wire.KindGotJob, wire.KindSetAck, wire.KindYourJob, wire.KindNeedJobs} {
			require.NotZero(t, kinds[k], k)
		}
		rng := seed.Rand(t)
		reverse := slices.Clone(tr.sent)
		shuffled := slices.Clone(tr.sent)
		slices.Reverse(reverse)
		rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		for _, order := range [][][]byte{tr.sent, tr.sent, reverse, shuffled} {
			for _, at := range []int{0, 2} {
				tr.replayTo(at, tr.hellos[at], order)
			}
		}
		got := map[string]int{} // how often each job was delivered
		missing := len(tr.undelivered)
		quiet := time.Now().Add(3 * time.Second) // RETRY is one second
		for end := time.Now().Add(servertest.Timeout); missing > 0 || time.Now().Before(quiet); {
			require.True(t, time.Now().Before(end), "%d jobs are missing", missing)
			for _, at := range []int{0, 2} {
				for _, j := range servertest.DecodeJobs(t, tr.c[at].Do("GETJOB", "TIMEOUT", "10", "COUNT", "100", "FROM", "a", "b", "c", "spent", "left", "once")) {
					tr.c[at].Do("ACKJOB", j.ID) // returns 0 if the other node has delivered it too
					if tr.undelivered[j.ID] && got[j.ID] == 0 {
						missing--
					}
					got[j.ID]++
					require.True(t, tr.forgotten[j.ID] || tr.ackedWithoutNode1[j.ID] || tr.undelivered[j.ID] || tr.atMostOnce[j.ID], "%s was never added", j.ID)
					require.False(t, tr.ackedWithoutNode1[j.ID], "%s was acknowledged", j.ID)
				}
			}
		}
		again := 0
		twice := 0
		for id, n := range got {
			if tr.forgotten[id] {
				again += n
			}
			if tr.atMostOnce[id] {
				twice += n
			}
		}
		t.Logf("repeated copies: %d deliveries; at-most-once jobs that came again: %d", again, twice)
	})
}

// An attacker who recorded the handshake and the messages of a node cannot use them to join the cluster.
func TestReplayedHandshake(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		recorded := record(t)
		s := cluster(t, 3, "--cluster-secret", "secret")
		for _, c := range s.c {
			id := c.Job("q", "b", "REPLICATE", "3")
			c.Do("ACKJOB", id)
			s.waitGone(id)
		}
		heard := recorded.links(s.nodes[1].IP(), s.bus(0), tlsLink)
		require.NotEmpty(t, heard)
		job := s.c[0].Job("kept", "b", "REPLICATE", "3", "RETRY", "60")
		for _, b := range heard {
			for at := range s.nodes {
				if at == 1 {
					continue // the node that sent it
				}
				nc := s.dialBus(at)
				_, _ = nc.Write(b)             // the connection may be closed already
				_, _ = io.Copy(io.Discard, nc) // until the node closes the connection
				_ = nc.Close()
			}
		}
		require.Equal(t, 3, s.copies(job))
		refused := 0
		for _, c := range s.c {
			n, err := strconv.Atoi(c.Info("cluster", "strangers_refused"))
			require.NoError(t, err)
			refused += n
		}
		require.Positive(t, refused, "the connections are refused")
		servertest.Whole(t, s.c...)
	})
}

// leavingSeen reports whether any other node shows this node as leaving.
func leavingSeen(s *testCluster, node int) bool {
	for i, c := range s.c {
		for _, r := range c.Rows() {
			if i != node && r.ID == s.ids[node] && r.Is("leaving") {
				return true
			}
		}
	}
	return false
}
