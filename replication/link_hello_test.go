package replication

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

func TestHelloRoundTrip(t *testing.T) {
	t.Parallel()
	for _, h := range []Hello{
		{},
		{ID: nodeset.ID{1, 19: 2}, Cluster: "blue", Host: "node-1.example.org", Port: 7711, BusPort: 17711, Versions: [2]uint8{1, 3}, Session: 1<<64 - 1, Leaving: true},
		{ID: nodeset.ID{1, 19: 2}, Boot: 1<<64 - 2, Kinds: 200, To: nodeset.ID{7}},
	} {
		b := appendHello(nil, &h)
		again, err := parseHello(b)
		require.NoError(t, err)
		require.Equal(t, h, again)
		again, err = parseHello(append(b, "of a later version"...))
		require.NoError(t, err)
		require.Equal(t, h, again)
		again, err = parseHello(b[:len(b)-21]) // version 0.1 ends with Boot
		require.NoError(t, err)
		require.Zero(t, again.Kinds)
		for i := range len(b) - 21 {
			_, err := parseHello(b[:i])
			require.Error(t, err, "%d of %d bytes", i, len(b))
		}
	}
	_, err := parseHello(append(make([]byte, helloFixedBytes), 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01))
	require.Error(t, err)
}

func TestHelloCheckPeer(t *testing.T) {
	t.Parallel()
	self := Hello{ID: nodeset.ID{1}, Cluster: "blue", Versions: [2]uint8{2, 4}, Kinds: testKinds}
	for name, c := range map[string]struct {
		other Hello
		err   string
	}{
		"same":             {Hello{ID: nodeset.ID{2}, Cluster: "blue", Versions: [2]uint8{2, 4}, Kinds: testKinds}, ""},
		"older overlaps":   {Hello{ID: nodeset.ID{2}, Cluster: "blue", Versions: [2]uint8{1, 2}, Kinds: testKinds}, ""},
		"newer overlaps":   {Hello{ID: nodeset.ID{2}, Cluster: "blue", Versions: [2]uint8{4, 9}, Kinds: testKinds}, ""},
		"too old":          {Hello{ID: nodeset.ID{2}, Cluster: "blue", Versions: [2]uint8{1, 1}, Kinds: testKinds}, "speaks the versions 1 to 1, not 2 to 4"},
		"too new":          {Hello{ID: nodeset.ID{2}, Cluster: "blue", Versions: [2]uint8{5, 9}, Kinds: testKinds}, "speaks the versions 5 to 9, not 2 to 4"},
		"upside down":      {Hello{ID: nodeset.ID{2}, Cluster: "blue", Versions: [2]uint8{4, 2}, Kinds: testKinds}, "speaks the versions"},
		"version 0.1":      {Hello{ID: nodeset.ID{2}, Cluster: "blue", Versions: [2]uint8{2, 2}}, "one release at a time"},
		"version 0.3":      {Hello{ID: nodeset.ID{2}, Cluster: "blue", Host: "::1", Port: 7711, Kinds: uint8(wire.KindRules)}, "00 at [::1]:7711 runs version 0.6 or older"},
		"itself":           {self, "met itself"},
		"version 0.6":      {Hello{ID: nodeset.ID{2}, Cluster: "blue", Versions: [2]uint8{2, 4}, Kinds: uint8(wire.KindErase)}, "runs version 0.6 or older"},
		"not dialled":      {Hello{ID: nodeset.ID{2}, Cluster: "blue", Versions: [2]uint8{2, 4}, Kinds: testKinds, To: nodeset.ID{9}}, "it looks for node 09"},
		"nobody":           {Hello{Cluster: "blue", Versions: [2]uint8{2, 4}, Kinds: testKinds}, "without an id"},
		"another cluster":  {Hello{ID: nodeset.ID{2}, Cluster: "red", Versions: [2]uint8{2, 4}, Kinds: testKinds}, `is of the cluster "red", not "blue"`},
		"a nameless other": {Hello{ID: nodeset.ID{2}, Versions: [2]uint8{2, 4}, Kinds: testKinds}, `is of the cluster "", not "blue"`},
	} {
		err := self.checkPeer(&c.other)
		if c.err == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.err, name)
		}
	}
}
