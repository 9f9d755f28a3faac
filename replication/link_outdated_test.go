package replication

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// outdatedHello returns the hello frame of a node of version 0.1. It ends before Kinds and To.
func outdatedHello(i byte) []byte {
	h := rawHello(i)
	payload := appendHello(nil, &h)
	return textFrame(typeHello, string(payload[:len(payload)-1-len(h.To)]))
}

// A node of version 0.1 gets no link in either direction. It is told why, and the log names it once a minute.
func TestOutdatedNodeIsRefused(t *testing.T) {
	t.Parallel()
	const path = "upgrade every node to 0.7 first"
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		n := &testNet{}
		reasons := make(chan string, 1000)
		old := n.addRaw(2, func(nc net.Conn) {
			defer nc.Close()
			c := &rawConn{nc, newFrameReader(nc, maxHello)}
			nc.Read(make([]byte, maxHello))
			nc.Write(outdatedHello(2))
			if f, err := c.next(); err == nil && f.typ == typeClose {
				reasons <- string(f.payload)
			}
		})
		a := n.add(t, 1, func(o *Options) {
			o.Log = slog.New(slog.NewTextHandler(&log, nil))
		})
		a.links.SetPeers([]nodeset.ID{old.id})
		require.Contains(t, <-reasons, path)
		for range 90 {
			ours, theirs := net.Pipe()
			a.links.Accept(theirs)
			c := &rawConn{ours, newFrameReader(ours, maxHello)}
			go c.Write(append(append([]byte{'D'}, outdatedHello(2)...), textFrame(FirstType, "a message")...))
			require.Contains(t, c.expect(t, typeClose), path)
			_, err := c.next()
			require.ErrorIs(t, err, io.EOF)
			time.Sleep(time.Second)
			require.False(t, a.links.Post(old.id, textFrame(FirstType, "x"), nil))
		}
		require.Zero(t, a.links.State(old.id).Pong)
		a.links.Close()
		require.Empty(t, a.heard)
		require.Empty(t, a.received())
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		require.Len(t, lines, 2)
		for _, line := range lines {
			require.Regexp(t, "level=WARN .*"+path+".* node="+hexID(old.id)+" address=", line)
		}
	})
}

// Each hello shows the version of its node, whichever side has dialled. One of another cluster shows nothing.
func TestHelloShowsVersion(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		cluster  string
		kinds    wire.Kind
		outdated []bool
	}{
		"version 0.7":     {"test", wire.KindSave, []bool{false, false}},
		"version 0.6":     {"test", wire.KindErase, []bool{true, true}},
		"another cluster": {"other", wire.KindErase, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h := rawHello(2)
				h.Cluster = test.cluster
				h.Kinds = uint8(test.kinds)
				n := &testNet{}
				other := n.addRaw(2, func(nc net.Conn) {
					defer nc.Close()
					nc.Read(make([]byte, maxHello))
					nc.Write(appendHelloFrame(nil, &h))
					io.Copy(io.Discard, nc)
				})
				var outdated []bool
				a := n.add(t, 1, func(o *Options) {
					o.Greeted = func(id nodeset.ID, isOutdated bool) {
						if id == other.id {
							outdated = append(outdated, isOutdated)
						}
					}
				})
				ours, theirs := net.Pipe()
				a.links.Accept(theirs)
				go io.Copy(io.Discard, ours)
				ours.Write(appendHelloFrame([]byte{'D'}, &h))
				synctest.Wait()
				a.links.SetPeers([]nodeset.ID{other.id})
				synctest.Wait()
				require.Equal(t, test.outdated, outdated)
				a.links.Close()
			})
		})
	}
}
