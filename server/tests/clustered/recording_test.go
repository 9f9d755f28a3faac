package clustered

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"

	"github.com/disqo/disqo/cluster/memnet"
	"github.com/disqo/disqo/server/tests/servertest"
)

// recording has what was sent in the network of a test.
type recording struct {
	mu   sync.Mutex
	sent []memnet.Sent
}

// record records everything that is sent from now on.
func record(t *testing.T) *recording {
	r := &recording{}
	servertest.Network(t).Watch(func(s memnet.Sent) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.sent = append(r.sent, s)
	})
	return r
}

// to returns what was sent to an address.
func (r *recording) to(bus netip.AddrPort) []memnet.Sent {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.sent), func(s memnet.Sent) bool { return s.To != bus })
}

// The first byte of a plain link, and of an encrypted one.
const (
	plainLink = 'D'
	tlsLink   = 0x16
)

// links returns what a node has sent over each of its links to a bus that began with this byte.
func (r *recording) links(from netip.Addr, bus netip.AddrPort, first byte) (links [][]byte) {
	streams := map[int][]byte{}
	for _, s := range r.to(bus) {
		if s.Stream != 0 && s.From.Addr() == from {
			streams[s.Stream] = append(streams[s.Stream], s.Data...)
		}
	}
	for _, stream := range slices.Sorted(maps.Keys(streams)) {
		if streams[stream][0] == first {
			links = append(links, streams[stream])
		}
	}
	return links
}

// packets returns the gossip packets that were sent to a bus.
func (r *recording) packets(bus netip.AddrPort) (packets [][]byte) {
	for _, s := range r.to(bus) {
		if s.Stream == 0 {
			packets = append(packets, s.Data)
		}
	}
	return packets
}
