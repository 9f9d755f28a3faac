package queueing_test

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/nodetest"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

var big, renamed, short = []byte("big"), []byte("renamed"), []byte("short")

// numbers returns the numbers from one up to another, without that.
func numbers(from, to int) (list []string) {
	for ; from < to; from++ {
		list = append(list, strconv.Itoa(from))
	}
	return list
}

func pushAll(n *node.Node, list []byte, bodies ...string) (length int, err error) {
	p := &queueing.Push{Queue: list, Side: model.Right, Retry: 300, Sync: 1}
	for _, body := range bodies {
		p.Bodies = append(p.Bodies, []byte(body))
	}
	length, _, err = n.Queues.Push(p, &shards.AOFPos{})
	return length, err
}

func mustPush(t *testing.T, n *node.Node, list []byte, bodies ...string) {
	t.Helper()
	_, err := pushAll(n, list, bodies...)
	require.NoError(t, err)
}

func elements(n *node.Node, list []byte) (bodies []string) {
	n.Queues.List(list, model.Left, 0, n.Shards.QueueLen(list), func(j *model.Job) bool {
		bodies = append(bodies, string(j.Body))
		return true
	})
	return bodies
}

// atomically runs do in a TxLock of some lists, or like a flush if there are none. It returns when a client would get its reply.
func atomically(n *node.Node, do func(*queueing.Queues) error, lists ...[]byte) error {
	removals, err := withoutWaiting(n, do, lists...)
	return errors.Join(err, awaitRemovals(n, removals))
}

func awaitRemovals(n *node.Node, left shards.Removals) (err error) {
	ended := n.Waits.DeadlineIn(time.Minute).Poll(func() bool {
		left, err = n.Shards.CheckRemovals(left)
		return left == nil || err != nil
	})
	if !ended {
		return errors.New("the removal does not end")
	}
	return err
}

// withoutWaiting is the part of atomically that has the TxLock.
func withoutWaiting(n *node.Node, do func(*queueing.Queues) error, lists ...[]byte) (shards.Removals, error) {
	h := n.NewTxLock()
	for _, name := range lists {
		h.Include(name)
	}
	if len(lists) == 0 {
		h.Widen(shards.AllListsFirst)
	}
	held, err := h.Begin(true)
	if err != nil {
		return nil, err
	}
	defer h.End(&shards.AOFPos{})
	err = do(&held.Queues)
	return held.Shards.TakeRemovals(), err
}

// oneShard starts a node in virtual time, whose queues all share a shard.
func oneShard(t *testing.T) *node.Node {
	return nodetest.NewNode(t, node.Options{Shards: 1, Clock: clock.Clock{Now: func() unit.Millis { return unit.Millis(time.Now().UnixMilli()) }}})
}

// begin runs a call until it ends or waits. Virtual time stands still until the test reads the result.
func begin[T any](call func() T) chan T {
	result := make(chan T, 1)
	go func() { result <- call() }()
	synctest.Wait()
	return result
}

func deleteBig(qs *queueing.Queues) error {
	_, err := qs.DeleteLists([][]byte{big})
	return err
}

func renameBig(qs *queueing.Queues) error { return qs.Rename(big, renamed) }

// While long work runs, other queues of its shard are served at once. Commands for its own queues see only the result.
func TestOnlyItsQueuesWaitForLongWork(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		do           func(*queueing.Queues) error
		big, renamed []string
	}{
		"rename": {renameBig, nil, numbers(0, 300)},
		"remove": {func(qs *queueing.Queues) error {
			_, err := qs.RemoveEqual(big, []byte("0"), model.Right, 5)
			return err
		}, numbers(1, 300), []string{"old"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := oneShard(t)
				n.Shards.SetStep(2)
				mustPush(t, n, big, numbers(0, 300)...)
				mustPush(t, n, renamed, "old")
				work := begin(func() error { return atomically(n, c.do, big, renamed) })
				pushed := begin(func() int {
					length, _ := pushAll(n, big, "later")
					return length
				})
				read := begin(func() (length int) {
					n.Shards.ReadQueue(renamed, func(s *store.Shard) { length = s.Queues.Len(renamed) })
					return length
				})
				locked := begin(func() error { return atomically(n, func(*queueing.Queues) error { return nil }, big) })

				mustPush(t, n, short, "a", "b")
				require.NoError(t, atomically(n, func(qs *queueing.Queues) error { return qs.Trim(short, 1, 0) }, short))
				require.Equal(t, []string{"b"}, nodetest.Fetch(t, n, 1, "short"))
				require.Zero(t, len(work)+len(pushed)+len(read)+len(locked))

				require.NoError(t, <-work)
				require.NoError(t, <-locked)
				require.Equal(t, len(c.big)+1, <-pushed)
				require.Equal(t, len(c.renamed), <-read)
				require.Equal(t, append(c.big, "later"), elements(n, big))
				require.Equal(t, c.renamed, elements(n, renamed))
				require.False(t, n.Shards.HasLongWork())
				require.NoError(t, n.Shards.Verify(true))
			})
		})
	}
}

// Timers and peers do not wait. If they end a job and add another one in its slot, long work deletes neither that nor a neighbour.
func TestLongWorkSparesOtherJobs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := oneShard(t)
		n.Shards.SetStep(2)
		var ids []jobid.ID
		for _, body := range numbers(0, 20) {
			ids = append(ids, nodetest.Add(t, n, nodetest.Spec("big", body)))
		}
		work := begin(func() error {
			return atomically(n, func(qs *queueing.Queues) error { return qs.Trim(big, 15, 0) }, big)
		})
		_, err := nodetest.RunHere(n, wire.OpAck, &ids[10], &shards.AOFPos{})
		require.NoError(t, err)
		for _, body := range numbers(20, 25) {
			nodetest.Add(t, n, nodetest.Spec("big", body))
		}
		require.NoError(t, <-work)
		require.Equal(t, numbers(15, 25), elements(n, big))
	})
}

// A transaction may have read a list before its first step. It must not delete a job that it has not seen, but only its own.
func TestLaterCommandSparesJobThatReturns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.NewNode(t, node.Options{})
		require.NotSame(t, n.Shards.ByQueue(short), n.Shards.ByQueue(renamed))
		n.Shards.SetStep(2)
		mustPush(t, n, big, numbers(0, 20)...)
		mustPush(t, n, renamed, "moved")
		id := nodetest.Add(t, n, nodetest.Spec("short", "unseen"))
		nodetest.Fetch(t, n, 1, "short")
		mustPush(t, n, short, "seen")
		work := begin(func() error {
			return atomically(n, func(qs *queueing.Queues) error {
				bigErr := qs.Rename(big, []byte("aside"))
				_, moveErr := qs.Move(&model.Move{From: renamed, To: short, Side: model.Left, ToSide: model.Right}, func(*model.Job) {}, nil)
				_, shortErr := qs.DeleteLists([][]byte{short})
				return errors.Join(bigErr, moveErr, shortErr)
			}, big, short, renamed, []byte("aside"))
		})
		_, err := nodetest.RunHere(n, wire.OpNack, &id, &shards.AOFPos{})
		require.NoError(t, err)
		require.Equal(t, 2, n.Shards.QueueLen(short))
		require.NoError(t, <-work)
		require.Equal(t, []string{"unseen"}, elements(n, short))
	})
}

func TestWaiterIsServedAfterTheLastStep(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := oneShard(t)
		w := nodetest.NewWaiter()
		n.Shards.SetStep(2)
		mustPush(t, n, big, numbers(0, 20)...)
		work := begin(func() error { return atomically(n, renameBig, big, renamed) })
		_, err := n.Queues.Block([][]byte{renamed}, model.FetchOptions{Side: model.Right}, w)
		require.NoError(t, err)
		require.NoError(t, <-work)
		<-w.Woken
		require.Equal(t, "19", w.Body)
	})
}

// An element that is pushed after a RENAME must not be moved to a list that the RENAME has yet to empty.
func TestMoveWaitsForItsTarget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := oneShard(t)
		w := nodetest.NewWaiter()
		n.Shards.SetStep(2)
		mustPush(t, n, renamed, numbers(0, 10)...)
		mustPush(t, n, big, numbers(0, 20)...)
		m := &model.Move{From: short, To: big, Side: model.Left, ToSide: model.Right}
		_, err := n.Queues.Move(m, func(*model.Job) {}, &shards.AOFPos{})
		require.NoError(t, err)
		_, err = n.Queues.Block([][]byte{short}, model.FetchOptions{Side: m.Side, Move: m}, w)
		require.NoError(t, err)
		work := begin(func() error {
			return atomically(n, renameBig, big, renamed)
		})
		mustPush(t, n, short, "new")
		require.NoError(t, <-work)
		require.Equal(t, []string{"new"}, elements(n, big))
	})
}

func TestFlushFreesListsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := oneShard(t)
		n.Shards.SetStep(2)
		mustPush(t, n, big, numbers(0, 20)...)
		mustPush(t, n, short, "old")
		work := begin(func() error {
			return atomically(n, func(qs *queueing.Queues) error {
				_, err := qs.DeleteLists([][]byte{big, short})
				return err
			})
		})
		mustPush(t, n, short, "new")
		require.Empty(t, work)
		require.Empty(t, nodetest.Fetch(t, n, 1, "big"))
		require.NoError(t, <-work)
		require.Equal(t, []string{"new"}, elements(n, short))
	})
}

func TestLongListExpiresInSteps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := oneShard(t)
		mustPush(t, n, big, numbers(0, 3*model.StepJobs)...)
		mustPush(t, n, short, "old")
		for _, name := range [][]byte{big, short} {
			require.NoError(t, atomically(n, func(qs *queueing.Queues) error { return qs.SetExpiry(name, n.Clock.Now()) }, name))
		}
		n.Queues.ExpireLists()
		mustPush(t, n, short, "new")
		require.Equal(t, []string{"new"}, elements(n, short))
		require.Zero(t, n.Shards.QueueLen(big))
		require.True(t, n.Shards.IsRemoving())
		mustPush(t, n, big, "new")
		require.Equal(t, []string{"new"}, elements(n, big))
		require.Zero(t, n.Shards.ExpiresAt(big))
		require.NoError(t, n.Shards.Verify(true))
	})
}

// A command deletes only a batch of the lists that expire together. It waits for the timers if its own list is among the others.
func TestManyListsExpireAtOnce(t *testing.T) {
	t.Parallel()
	c, leader, _ := nodetest.WaitingCluster(t)
	names := numbers(0, 12)
	at := c.Now + 5000
	for _, name := range names {
		list := []byte(name)
		mustPush(t, leader.Node, list, numbers(0, 60)...)
		require.NoError(t, atomically(leader.Node, func(qs *queueing.Queues) error { return qs.SetExpiry(list, at) }, list))
	}
	c.Run(5 * time.Second) // the timers have not run at that time yet
	leader.Queues.ExpireLists()
	mustPush(t, leader.Node, short, "a")
	require.Equal(t, at, c.Now)
	for _, name := range names {
		require.Empty(t, nodetest.Fetch(t, leader.Node, 1, name))
	}
	require.Greater(t, c.Now, at)
}

// The time of the replaced list may pass during a RENAME. It does not apply to the new elements.
func TestExpiryDuringRename(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := oneShard(t)
		n.Shards.SetStep(2)
		mustPush(t, n, big, numbers(0, 40)...)
		mustPush(t, n, renamed, numbers(100, 120)...)
		require.NoError(t, atomically(n, func(qs *queueing.Queues) error { return qs.SetExpiry(renamed, n.Clock.Now()+3) }, renamed))
		require.NoError(t, atomically(n, renameBig, big, renamed))
		n.Queues.ExpireLists()
		n.Shards.AwaitQueue(renamed)
		require.Equal(t, numbers(0, 40), elements(n, renamed))
	})
}

// Only work that the AOF cannot take as one batch goes in steps.
func TestStepsKeepBatchesWhole(t *testing.T) {
	t.Parallel()
	n, _ := nodetest.OpenNode(t, memfs.New(), persistence.Options{Policy: aof.No})
	require.NoError(t, nodetest.InTxLock(n, func(held *node.Node) error {
		mustPush(t, held, short, "a")
		require.False(t, held.Shards.BeginLongRead())
		held.Shards.Plan(1_000_000, shards.AtomicAOFBytes)
		require.False(t, held.Shards.IsLong())
		held.Shards.Plan(1, 1)
		require.True(t, held.Shards.IsLong())
		return nil
	}))
}

// Steps wait for the other holders. A silent holder delays them only for a while.
func TestStepsKeepPaceWithHolders(t *testing.T) {
	t.Parallel()
	const length, step = 100, 2
	c, leader, followers := nodetest.WaitingCluster(t)
	leader.Shards.SetStep(step)
	mustPush(t, leader.Node, big, numbers(0, length)...)
	c.Run(time.Second)

	silent := followers[0]
	began := c.Now
	receive := silent.Receive
	var unread []func()
	silent.Receive = func(from nodeset.ID, session uint64, typ byte, payloads ...[]byte) {
		unread = append(unread, func() { receive(from, session, typ, payloads...) })
	}
	c.OnWait = func() {
		if c.Now < began+1500 {
			require.GreaterOrEqual(t, leader.Shards.QueueLen(big), length-4*step)
		}
	}
	require.NoError(t, atomically(leader.Node, renameBig, big, renamed))
	require.Less(t, c.Now, began+6000)

	silent.Receive = receive
	c.Wire = slices.Concat(unread, c.Wire)
	c.Run(10 * time.Second)
	require.Empty(t, elements(leader.Node, big))
	for _, m := range c.Nodes {
		require.Equal(t, leader.Shards.QueueLen(renamed), m.Shards.Jobs())
		require.NoError(t, m.Shards.Verify(true))
	}
}
