package queueing_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A large batch is complete at the leader before its first pause. Its messages keep pace with the holders, and the reply waits for them.
func TestLargeBatchTellsHoldersInSteps(t *testing.T) {
	t.Parallel()
	const length, step = 100, 2
	for name, test := range map[string]struct {
		do    func(*queueing.Queues) error
		moved []string
	}{"delete": {deleteBig, nil}, "rename": {renameBig, numbers(0, length)}} {
		t.Run(name, func(t *testing.T) {
			c, leader, followers := nodetest.WaitingCluster(t)
			leader.Shards.SetStep(step)
			leader.Shards.SetBatch(length)
			mustPush(t, leader.Node, big, numbers(0, length)...)
			c.Run(time.Second)
			var jobs []model.Job
			leader.Queues.List(big, model.Left, 0, length, func(j *model.Job) bool {
				jobs = append(jobs, *j)
				return true
			})
			uninformed := func() (n int) {
				followers[1].Shards.ByQueue(big).Read(func(s *store.Shard) {
					for i := range jobs {
						if j, ok := s.Queues.Get(&jobs[i].ID); ok && j.State != model.Acked {
							n++
						}
					}
				})
				return n
			}

			silent := followers[0]
			began := c.Now
			receive := silent.Receive
			var unread []func()
			silent.Receive = func(from nodeset.ID, session uint64, typ byte, payloads ...[]byte) {
				unread = append(unread, func() { receive(from, session, typ, payloads...) })
			}
			c.OnWait = func() {
				require.Zero(t, leader.Shards.QueueLen(big))
				require.Equal(t, len(test.moved), leader.Shards.QueueLen(renamed))
				if c.Now < began+300 {
					require.GreaterOrEqual(t, uninformed(), length-4*step)
				} else {
					silent.Receive = receive
					c.Wire = append(unread, c.Wire...)
					unread = nil
				}
			}
			require.NoError(t, atomically(leader.Node, test.do, big, renamed))
			require.Zero(t, uninformed())
			require.False(t, leader.Shards.HasLongWork())

			c.Run(10 * time.Second)
			require.Equal(t, test.moved, elements(leader.Node, renamed))
			for _, m := range c.Nodes {
				require.Equal(t, len(test.moved), m.Shards.Jobs())
				require.NoError(t, m.Shards.Verify(true))
			}
		})
	}
}

func TestRenameIsNotOvertakenByItsTransaction(t *testing.T) {
	t.Parallel()
	c, leader, _ := nodetest.WaitingCluster(t)
	leader.Shards.SetStep(2)
	leader.Shards.SetBatch(100)
	mustPush(t, leader.Node, big, numbers(0, 100)...)
	c.Run(time.Second)
	c.OnWait = func() { require.Fail(t, "the messages were deferred") }
	require.NoError(t, atomically(leader.Node, renameBig, big, renamed, big))
}

// A batch that deletes most of a sorted set takes the members out of its indexes in one pass.
func TestSweepOfSortedSet(t *testing.T) {
	t.Parallel()
	const length = 17_000
	names := numbers(0, length)
	for _, run := range []model.Run{{Count: length}, {From: 100, Count: length - 300}} {
		n, _ := nodetest.OpenNode(t, memfs.New(), persistence.Options{Policy: aof.No})
		p := &queueing.Push{Queue: big, Side: model.Tail, Retry: 300, Sync: 1, Attributes: &wire.Attributes{Priority: wire.DefaultPriority}}
		var members []model.Member
		for i := range length {
			rank := i * 7919 % length
			p.Bodies = append(p.Bodies, []byte(names[rank]))
			members = append(members, model.Member{Name: p.Bodies[i], Score: float64(rank)})
		}
		_, err := n.Queues.AddMembers(p, members, model.Scoring{}, &shards.AOFPos{})
		require.NoError(t, err)
		require.NoError(t, atomically(n, func(qs *queueing.Queues) error { return qs.RemoveRanks(big, run.From, run.Count) }, big))
		require.NoError(t, n.Shards.Verify(true))
		require.NoError(t, n.Shards.ReadSet(big, func(set *store.SortedSet) {
			require.Equal(t, length-run.Count, set.Len())
			for want, name := range slices.Concat(names[:run.From], names[run.From+run.Count:]) {
				rank, ok := set.Rank([]byte(name))
				require.True(t, ok)
				require.Equal(t, want, rank)
			}
		}))
	}
}
