package broker

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/cluster"
)

// Clients of Redis Sentinel ask sentinel-port for the master, and listen there for changes. The master is the leader.
// Every node forwards list commands, so any other node that works is a correct answer too, only a slower one.

const switchChannel = "+switch-master"

// addressCheckEvery is how soon subscribers learn that the same leader has another address.
const addressCheckEvery = 250 * time.Millisecond

// go-redis closes its connections to a deputy when it hears of the leader, and repeats the commands that have no reply yet. So
// a follower that has named a deputy announces the leader only when the commands that waited for the election have run.
const (
	deputyReplyTime = time.Second     // from when commands go on
	longestDeputy   = 5 * time.Second // from when the leader is known, if they do not
)

// Sentinel has what sentinel-port tells its clients. Its methods are safe for concurrent use.
type Sentinel struct {
	Port int // 0: none

	b           *Broker
	namedDeputy atomic.Bool // a client may have been sent to a deputy since the last announcement
}

// Endpoint is a node and one of its ports, as a client can reach it.
type Endpoint struct {
	ID     string
	Host   string
	Port   int
	Failed bool
}

// Address returns host:port.
func (e Endpoint) Address() string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }

// Master returns the node that a client should use. While there is no leader, this is a deputy: commands wait there for
// the election, whereas most clients would take no answer for an error. If no node is known to work, the result is this
// one, marked as Failed.
func (s *Sentinel) Master(c *Client) Endpoint {
	m, ok := s.leader()
	if !ok {
		s.namedDeputy.Store(true)
		m, ok = s.deputy()
	}
	e := s.dataEndpoint(m, c)
	e.Failed = !ok
	return e
}

// Others returns the sentinel ports of the other nodes.
func (s *Sentinel) Others(c *Client) (list []Endpoint) {
	for _, m := range s.b.Cluster.Members() {
		if !m.Self && m.SentinelPort != 0 && canReach(c, m) {
			list = append(list, Endpoint{m.ID, m.Host, m.SentinelPort, m.Failed})
		}
	}
	return list
}

// leader returns the leader, if there is one.
func (s *Sentinel) leader() (m cluster.Member, ok bool) {
	id, members := s.b.LeaderID(), s.b.Cluster.Members()
	i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == id })
	if i < 0 || !s.serves(members[i]) {
		return m, false
	}
	return members[i], true
}

// deputy returns a node that is likely to serve clients during and after an election. It prefers this one.
func (s *Sentinel) deputy() (m cluster.Member, ok bool) {
	members := s.b.Cluster.Members()
	i := slices.IndexFunc(members, func(m cluster.Member) bool { return s.serves(m) && !m.Leaving })
	return members[max(i, 0)], i >= 0
}

// serves reports whether a node answers clients, as far as this one knows.
func (s *Sentinel) serves(m cluster.Member) bool {
	if m.Self {
		return !s.b.Loading() && !s.b.Stopping() && s.b.Sickness() == nil
	}
	link := s.b.Node.PeerState(m.ID)
	return link.Linked && !link.Suspect
}

// dataEndpoint returns where a node serves a client. If the client cannot use that node, the result is this one.
func (s *Sentinel) dataEndpoint(m cluster.Member, c *Client) Endpoint {
	if port := dataPort(m, c.TLS); port != 0 && canReach(c, m) {
		return Endpoint{ID: m.ID, Host: m.Host, Port: port}
	}
	self := s.b.Cluster.Self()
	if !canReach(c, self) {
		self.Host = c.Local
	}
	return Endpoint{ID: self.ID, Host: self.Host, Port: dataPort(self, c.TLS)}
}

// dataPort returns the port of a node for clients with or without TLS, or 0 if it has none.
func dataPort(m cluster.Member, tls bool) int {
	switch {
	case tls:
		return m.TLSPort
	case m.Port == m.TLSPort:
		return 0
	}
	return m.Port
}

// canReach reports whether the address of a node is known, and means that node to the client.
func canReach(c *Client, m cluster.Member) bool {
	return m.Host != "" && (!isLoopback(m.Host) || isLoopback(c.Local))
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}

// Watch tells the subscribers about each new leader, until the broker ends.
func (s *Sentinel) Watch() {
	tick := time.NewTicker(addressCheckEvery)
	defer tick.Stop()
	last := s.b.Cluster.Self()
	var vacant, waited time.Time // when this node last knew no leader, and when commands last had to wait for one
	for {
		changed, ended := s.b.LeaderChanged(), s.b.ending.Err() != nil
		leader, ok := s.leader()
		if !ok {
			vacant = time.Now()
		}
		if !ok || s.b.Node.LeaderlessSince() != 0 {
			waited = time.Now()
		}
		deputyIsBusy := s.namedDeputy.Load() && !leader.Self && time.Since(waited) < deputyReplyTime && time.Since(vacant) < longestDeputy
		if ok && (ended || !deputyIsBusy) {
			s.announce(last, leader)
			last = leader
		}
		if ended { // a leader resigns just before it ends
			return
		}
		select {
		case <-s.b.ending.Done():
		case <-changed:
		case <-tick.C:
		}
	}
}

// announce tells the subscribers for whom the address of the master has changed. If a deputy was named, it tells all:
// Jedis asks only once, and would not leave a deputy that fails later.
func (s *Sentinel) announce(last, leader cluster.Member) {
	tellAll := s.namedDeputy.Swap(false)
	if last == leader && !tellAll {
		return
	}
	name := s.b.Config.Get().SentinelName
	for _, c := range s.b.Clients.All() {
		sub := c.Subscriber.Load()
		if sub == nil || !c.Sentinel() {
			continue
		}
		from, to := s.dataEndpoint(last, c), s.dataEndpoint(leader, c)
		if tellAll || from.Host != to.Host || from.Port != to.Port {
			s.b.PubSub.TellEvent(sub, switchChannel, fmt.Sprint(name, " ", from.Host, " ", from.Port, " ", to.Host, " ", to.Port))
		}
	}
}
