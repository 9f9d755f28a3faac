package cluster

import (
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/memnet"
	"github.com/disqo/disqo/server/tests/seed"
)

const (
	scaleTimeout = 15 * time.Second        // cluster-node-timeout, the default
	scaleDelay   = 1500 * time.Microsecond // of each message, one way
	scalePort    = 17711
	scaleTries   = 3                    // of each kind
	scaleSeeds   = 3                    // nodes that the others join
	scaleLook    = 5 * time.Millisecond // between two looks at what the nodes know
)

// simCluster is many nodes in one test with virtual time. They use all of this package except nodes.conf.
type simCluster struct {
	t     *testing.T
	rng   *rand.Rand
	net   *memnet.Network
	dir   string
	log   logBuffer
	nodes []*Cluster
	hosts []*memnet.Host

	mu   sync.Mutex
	sent traffic
}

func newSimCluster(t *testing.T, dir string) *simCluster {
	s := &simCluster{t: t, rng: seed.Rand(t), dir: dir, net: memnet.New(scaleDelay)}
	s.net.Watch(s.note)
	return s
}

// add starts a node that joins the first ones.
func (s *simCluster) add() *Cluster {
	i := len(s.nodes)
	at := func(i int) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), scalePort)
	}
	h := s.net.Host(at(i).Addr())
	o := Options{
		Identity: &Identity{path: filepath.Join(s.dir, fmt.Sprint(i)), self: Member{ID: newID(), Self: true}, unsaved: make(chan struct{}, 1)},
		Network:  h, BusPort: scalePort, Advertise: at(i).Addr().String(), ClientPort: 7711, Secret: "secret", Name: "scale",
		NodeTimeout: func() time.Duration { return scaleTimeout },
		Log:         slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	for j := range scaleSeeds {
		o.Join = append(o.Join, fmt.Sprintf("%v:7711@%d", at(j).Addr(), scalePort))
	}
	c, err := New(o)
	require.NoError(s.t, err)
	c.bus.start()
	c.restartMu.Lock()
	require.NoError(s.t, c.restartGossip())
	c.restartMu.Unlock()
	c.run(c.maintain)
	c.run(c.joinLoop)
	s.nodes = append(s.nodes, c)
	s.hosts = append(s.hosts, h)
	return c
}

// kill stops a node without telling the others.
func (s *simCluster) kill(i int) {
	for _, other := range s.hosts {
		s.net.Block(other.IP(), s.hosts[i].IP())
	}
	s.hosts[i].Kill()
	s.nodes[i].Close()
}

// closeAll stops all nodes.
func (s *simCluster) closeAll() {
	for i := range s.nodes {
		s.hosts[i].Kill()
		s.nodes[i].Close()
	}
	time.Sleep(time.Minute) // for the last goroutines of memberlist
}

// livingPeers returns how many living members a node knows.
func livingPeers(c *Cluster) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		if p.alive && !p.failed && p.shown() {
			n++
		}
	}
	return n
}

// showsPeer reports whether a node shows another one for which such returns true.
func showsPeer(c *Cluster, id string, such func(p *peer) bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	return p != nil && p.shown() && such(p)
}

// spread is the time after which the first node, half of the nodes, most of them (19 of 20) and all have seen
// something.
type spread struct{ first, half, most, all time.Duration }

func (s spread) String() string {
	return fmt.Sprintf("%.2f %.2f %.2f s", s.first.Seconds(), s.half.Seconds(), s.all.Seconds())
}

// waitAll waits until all nodes have seen something.
func (s *simCluster) waitAll(start time.Time, nodes []*Cluster, seen func(c *Cluster) bool) spread {
	nodes = slices.Clone(nodes)
	var times []time.Duration
	for time.Since(start) < 10*scaleTimeout {
		nodes = slices.DeleteFunc(nodes, func(c *Cluster) bool {
			if !seen(c) {
				return false
			}
			times = append(times, time.Since(start))
			return true
		})
		if len(nodes) == 0 {
			return spread{times[0], times[len(times)/2], times[len(times)*19/20], times[len(times)-1]}
		}
		time.Sleep(scaleLook)
	}
	s.t.Fatalf("%d nodes do not see it", len(nodes))
	return spread{}
}

// traffic is what the nodes have sent, without the headers of UDP, TCP and IP.
type traffic struct{ packets, packetBytes, streams, streamBytes int64 }

func (s *simCluster) note(sent memnet.Sent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sent.Stream == 0 {
		s.sent.packets++
		s.sent.packetBytes += int64(len(sent.Data))
	} else {
		s.sent.streams = max(s.sent.streams, int64(sent.Stream))
		s.sent.streamBytes += int64(len(sent.Data))
	}
}

func (s *simCluster) count() traffic {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sent
}

// trafficSince returns what each node has sent per second since an earlier count.
func (s *simCluster) trafficSince(was traffic, nodes int, seconds float64) string {
	now := s.count()
	by := float64(nodes) * seconds
	return fmt.Sprintf("%.3g packets (%.4g bytes), %.3g connections (%.4g bytes)", float64(now.packets-was.packets)/by, float64(now.packetBytes-was.packetBytes)/by,
		float64(now.streams-was.streams)/by, float64(now.streamBytes-was.streamBytes)/by)
}

func TestGossipOfTwentyNodes(t *testing.T) { testGossip(t, 20) }

// testGossip lets nodes join, leave and die in a cluster of this size.
func testGossip(t *testing.T, nodes int) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := newSimCluster(t, dir)
		defer s.closeAll()
		start := time.Now()
		s.startAll(nodes)
		for range scaleTries {
			s.testJoin()
		}
		for _, c := range s.nodes[:scaleTries] {
			s.testLeaving(c)
		}
		time.Sleep(time.Until(start.Add(scaleTimeout + joinSyncTime))) // a node's first exchange may come as late as scaleTimeout
		s.testRest()
		s.testDeath()
	})
}

// startAll starts count nodes within a second. It waits until all know each other and have finished spreading what
// they know.
func (s *simCluster) startAll(count int) {
	was := s.count()
	start := time.Now()
	for range count {
		s.add()
		time.Sleep(time.Duration(s.rng.Int64N(int64(2*time.Second) / int64(count))))
	}
	took := s.waitAll(start, s.nodes, func(c *Cluster) bool { return livingPeers(c) == count-1 })
	for quiet := false; !quiet; {
		before := s.count().packets
		time.Sleep(joinSyncTime)
		quiet = s.count().packets-before < int64(3*joinSyncTime.Seconds())*int64(count) // at rest, a node sends 1.3 packets in a second
	}
	s.t.Logf("%d nodes start: all is known after %v, and quiet after %v; meanwhile each sent %s", count, took, time.Since(start), s.trafficSince(was, count, 1))
}

// testJoin adds a node to the others.
func (s *simCluster) testJoin() {
	was := s.count()
	start := time.Now()
	others := slices.Clone(s.nodes)
	c := s.add()
	var wg sync.WaitGroup
	var known, all spread
	wg.Go(func() {
		known = s.waitAll(start, others, func(o *Cluster) bool { return showsPeer(o, c.id, func(p *peer) bool { return p.alive }) })
	})
	wg.Go(func() {
		all = s.waitAll(start, []*Cluster{c}, func(*Cluster) bool { return livingPeers(c) == len(others) })
	})
	wg.Wait()
	time.Sleep(joinSyncTime + joinSyncPause)
	s.t.Logf("a node joins: known after %v, knows all after %v; in %v each node sent %s", known, all.all, time.Since(start), s.trafficSince(was, len(s.nodes), 1))
	assert.Less(s.t, max(known.all, all.all), 3*time.Second)
}

// testLeaving makes a node say that it is leaving.
func (s *simCluster) testLeaving(c *Cluster) {
	was := s.count()
	start := time.Now()
	require.NoError(s.t, c.SetLeaving(true))
	others := slices.DeleteFunc(slices.Clone(s.nodes), func(o *Cluster) bool { return o == c })
	took := s.waitAll(start, others, func(o *Cluster) bool { return showsPeer(o, c.id, func(p *peer) bool { return p.meta.leaving }) })
	time.Sleep(time.Second)
	s.t.Logf("a node is leaving: seen after %v; in %v each node sent %s", took, time.Since(start), s.trafficSince(was, len(s.nodes), 1))
	assert.Less(s.t, took.most, 3*time.Second)
	assert.Less(s.t, took.all, 2*s.exchangePeriod(), "packets go to random nodes and may miss one, which learns it from an exchange then")
}

// exchangePeriod returns the time in which each node exchanges all members with one other node, see memberlist's
// pushPullScale.
func (s *simCluster) exchangePeriod() time.Duration {
	return scaleTimeout * time.Duration(1+max(0, math.Ceil(math.Log2(float64(len(s.nodes))/32))))
}

// testRest counts what is sent while nothing happens, until each node has exchanged all members once.
func (s *simCluster) testRest() {
	was := s.count()
	period := s.exchangePeriod()
	time.Sleep(period)
	s.t.Logf("at rest each node sends in a second %s", s.trafficSince(was, len(s.nodes), period.Seconds()))
	for _, c := range s.nodes {
		require.Equal(s.t, len(s.nodes)-1, livingPeers(c))
	}
}

// testDeath kills nodes, and waits until the others show these nodes as failed, and no others.
func (s *simCluster) testDeath() {
	s.rng.Shuffle(len(s.nodes), func(i, j int) {
		s.nodes[i], s.nodes[j] = s.nodes[j], s.nodes[i]
		s.hosts[i], s.hosts[j] = s.hosts[j], s.hosts[i]
	})
	suspected := time.Duration(suspicionProbes * max(1, math.Log10(float64(len(s.nodes)-scaleTries))) * float64(scaleTimeout/10))
	living := s.nodes[scaleTries:]
	var wg sync.WaitGroup
	for i, c := range s.nodes[:scaleTries] {
		start := time.Now()
		s.kill(i)
		wg.Go(func() {
			time.Sleep(suspected)
			took := s.waitAll(start, living, func(o *Cluster) bool { return showsPeer(o, c.id, func(p *peer) bool { return p.failed }) })
			s.t.Logf("a node dies: failed after %v", took)
			assert.Greater(s.t, took.first, suspected)
			assert.Less(s.t, took.all, suspected+scaleTimeout)
		})
		time.Sleep(time.Second)
	}
	wg.Wait()
	for _, c := range living {
		require.Equal(s.t, len(living)-1, livingPeers(c))
	}
}
