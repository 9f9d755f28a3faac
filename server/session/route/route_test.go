package route

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/store/jobid"
)

// follower is a node whose leader serves only the queue "list". It is also a client of that node.
type follower struct {
	Leader
	Queries
	forwarding bool
}

func (follower) StandsIn() bool                        { return false }
func (follower) IsPausedHere([]byte) bool              { return false }
func (follower) IsOrdered([]byte) bool                 { return false }
func (follower) DefaultTTL([]byte) uint32              { return 0 }
func (follower) Leads() bool                           { return false }
func (follower) AsFollower() bool                      { return true }
func (follower) HasLists() bool                        { return true }
func (follower) HasFetched() bool                      { return false }
func (follower) IsList(queue []byte) bool              { return string(queue) == "list" }
func (follower) InList(*jobid.ID) (known, listed bool) { return true, true }
func (f follower) IsAtLeader() bool                    { return f.forwarding }
func (f follower) GetsFromLeader(args [][]byte) bool   { return slices.ContainsFunc(args, f.IsList) }

func TestOf(t *testing.T) {
	t.Parallel()
	const ack = "ackjob D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1"
	read := Traits{Lists: UsesLists, Reads: Lengths}
	for _, test := range []struct {
		line   string
		traits Traits
		at     follower
		want   Route
	}{
		{"ping", Traits{}, follower{}, Local},
		{"lpush plain x", Traits{Lists: PushesToList}, follower{}, NeedsLeader},
		{"llen list", read, follower{}, NeedsLeader},
		{"llen plain", read, follower{}, AsksNodes},
		{"llen plain", read, follower{forwarding: true}, NeedsLeader},
		{"watch plain", read, follower{}, NeedsLeader},
		{"addjob plain x 0", Traits{}, follower{}, Local},
		{"addjob list x 0", Traits{}, follower{}, PrefersLeader},
		{"addjob plain x 0 async ttl 4294967295", Traits{}, follower{}, PrefersLeader},
		{"addjob plain x 0 ttl 60", Traits{}, follower{}, Local},
		{"addjob plain ttl 4294967295", Traits{}, follower{}, Local},
		{"getjob from plain list", Traits{}, follower{}, PrefersLeader},
		{"pause list in", Traits{StaysHere: true}, follower{}, Local},
		{"qpeek list 1 cluster", Traits{AsksNodes: true}, follower{}, Local},
		{ack, Traits{AtOwner: true}, follower{}, Local},
	} {
		args := bytes.Fields([]byte(test.line))
		row := slices.IndexFunc(catalog.Commands[:], func(c catalog.Command) bool { return c.Name == string(args[0]) })
		cmd := test.traits.For(&catalog.Commands[row])
		require.Equal(t, test.want, Of(&View{Leader: test.at, Queries: test.at, Client: test.at}, &cmd, args), "%s at %+v", test.line, test.at)
	}
}

func TestJoin(t *testing.T) {
	t.Parallel()
	require.Equal(t, AsksNodes, Join(AsksNodes, Local))
	require.Equal(t, PrefersLeader, Join(Local, PrefersLeader))
	require.Equal(t, NeedsLeader, Join(PrefersLeader, AsksNodes))
}
