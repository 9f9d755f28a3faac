package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

var (
	someLead   = Lead{Leader: nodeset.ID{1, 2}, Term: 3, Started: 4, Followers: 5, Fitness: Leaving, Searching: true, Serves: true}
	someGather = Gather{Step: Offer, Round: 6, Keep: true, Names: [][]byte{[]byte("mail"), nil}, IDs: []jobid.ID{{7}, {8}}}
)

func TestLeadAndGatherArriveAsSent(t *testing.T) {
	t.Parallel()
	for _, want := range []Lead{someLead, {Asks: true}, {Slow: true, Contacts: NewContacts(map[nodeset.ID]Contact{{1}: ContactQuiet}), Voters: "v"}} {
		got, err := DecodeLead(append(want.Append(nil), "of a later version"...))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	got, err := DecodeGather(someGather.Append(nil))
	require.NoError(t, err)
	require.Equal(t, someGather, got)
}

func TestShortLeadAndGather(t *testing.T) {
	t.Parallel()
	for data := someLead.Append(nil); len(data) > 0; {
		data = data[:len(data)-1]
		_, err := DecodeLead(data)
		require.ErrorIs(t, err, ErrCorrupt)
	}
	for data := someGather.Append(nil); len(data) > 0; {
		data = data[:len(data)-1]
		_, err := DecodeGather(data)
		require.ErrorIs(t, err, ErrCorrupt)
	}
}

// What DecodeGather accepts is encoded in the same way again.
func FuzzDecodeGather(f *testing.F) {
	f.Add(someGather.Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		if m, err := DecodeGather(data); err == nil {
			again, err := DecodeGather(m.Append(nil))
			require.NoError(t, err)
			require.Equal(t, m, again)
		}
	})
}

func TestContacts(t *testing.T) {
	t.Parallel()
	want := map[nodeset.ID]Contact{{1}: ContactLost, {2}: ContactLinked, {3}: ContactHeard, {4}: ContactAbsent}
	for i := range byte(6) {
		got, ok := NewContacts(want).With(nodeset.ID{i})
		require.Equal(t, want[nodeset.ID{i}], got)
		require.Equal(t, i >= 1 && i <= 4, ok)
	}
}
