package replication

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
)

func anyConn(net.Conn) bool { return true }

// If the peer was restarted, it does not get frames that were posted for the old process.
func TestRenewFindsAnotherProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var n testNet
		a := n.add(t, 1, nil)
		var boots atomic.Uint64
		heard := make(chan string, 10)
		b := n.addRaw(2, func(nc net.Conn) {
			defer nc.Close()
			c := &rawConn{nc, newFrameReader(nc, 1<<20)}
			if _, err := nc.Read(make([]byte, 1)); err != nil {
				return
			}
			h := rawHello(2)
			h.Boot = boots.Add(1)
			for f, err := c.next(); err == nil; f, err = c.next() {
				switch {
				case f.typ == typeHello:
					if _, err := nc.Write(appendHelloFrame(nil, &h)); err != nil {
						return
					}
				case f.typ >= FirstType:
					heard <- string(f.payload)
				}
			}
		})
		a.links.SetPeers([]nodeset.ID{b.id})
		synctest.Wait()
		go a.links.Renew(anyConn)
		synctest.Wait()
		require.EqualValues(t, 1, a.links.State(b.id).Boot, "the link stays up")
		require.True(t, a.links.Post(b.id, textFrame(FirstType, "for the first"), nil))
		time.Sleep(maxBackoff)
		synctest.Wait()
		require.Greater(t, a.links.State(b.id).Boot, uint64(1))
		require.Empty(t, heard)
	})
}

// If the last two links of a node end at the same moment, the node has no newest link for an instant.
func TestRenewWithoutNewestLink(t *testing.T) {
	t.Parallel()
	var n testNet
	a := n.add(t, 1, nil)
	var links [2]*inboundLink
	for i := range links {
		nc, _ := net.Pipe()
		links[i] = &inboundLink{links: a.links, nc: nc, hello: rawHello(2), done: make(chan struct{})}
		require.NoError(t, links[i].register())
	}
	links[1].previous = nil // as if it had ended
	links[1].unregister()
	a.links.Renew(anyConn)
	links[0].unregister()
}
