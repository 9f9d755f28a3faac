package cluster

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire/wiretest"
)

// versionOf07 is the only version of the protocol that nodes of 0.7 speak.
const versionOf07 = 1

func TestPinnedMeta(t *testing.T) {
	t.Parallel()
	for name, m := range map[string]meta{
		"leaving":    {leaving: true},
		"isolated":   {isolated: true},
		"removed":    {removed: true},
		"forgot you": {forgotYou: true},
		"plain":      {},
		"IPv6":       {ip: netip.IPv6Loopback()},
		"host name":  {hostname: "host"},
		"all parts":  {port: 2, bus: 3, tls: 4, sentinel: 5, epoch: 6, metEpoch: 7, ip: netip.MustParseAddr("127.0.0.8"), zone: "zone", hostname: "host"},
	} {
		m.low = versionOf07
		m.high = versionOf07
		wiretest.Message(t, "meta of 0.7, "+name, m, m.append(nil), decodeMeta)
	}
}

func TestPinnedMessages(t *testing.T) {
	t.Parallel()
	sender := strings.Repeat("a", IDLen)
	other := strings.Repeat("b", IDLen)
	for name, m := range map[string]message{
		"meet":       {kind: msgMeet, nonce: 2},
		"meet reply": {kind: msgMeetReply, nonce: 2},
		"reset":      {kind: msgReset},
		"met":        {kind: msgMet, nonce: metAfterSplit},
		"invite":     {kind: msgInvite, nonce: 7711},
		"roster": {kind: msgRoster, nonce: 4, entries: []entry{
			{state: stateForgotten, id: other, epoch: 2, at: 3, author: sender},
			{state: stateReplaced, id: other}, {state: stateFailed, id: other}, {state: stateReadmitted, id: other},
		}},
	} {
		m.id = sender
		m.meta = meta{low: versionOf07, high: versionOf07}
		wiretest.Message(t, "message of 0.7, "+name, m, m.encode(), decodeMessage)
	}
	voters := quorum.Voters{Version: 1, Term: 2, Old: []nodeset.ID{{3}}, New: []nodeset.ID{{3}, {4}}}
	wiretest.Text(t, "voters", voters.String())
}

func TestPinnedConnections(t *testing.T) {
	t.Parallel()
	wiretest.Bytes(t, "first bytes", []byte{byteLink, byteAddressed})
	made, err := newCredentials("an example of a secret", "")
	require.NoError(t, err)
	wiretest.Bytes(t, "gossip key of the example", made.keys[0])
	wiretest.Bytes(t, "authority of the example", made.links.Certificates[0].Leaf.AuthorityKeyId)
}
