package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

func (r *testShard) member(name string, score float64) Member {
	return Member{[]byte(name), score, r.id("q", false), r.id("q", false)}
}

func (r *testShard) score(copies uint16, how Scoring, members ...Member) (Scored, error) {
	spec := &Spec{Queue: listName, Side: Tail, TTL: Forever, Retry: 300, Repl: copies, Sync: copies, Attributes: &wire.Attributes{Priority: wire.DefaultPriority}}
	return r.s.AddMembers(r.now, spec, members, how, Attempt{}, &r.fx)
}

func (r *testShard) zadd(name string, score float64) {
	require.NoError(r.t, errorOf(r.score(1, Scoring{}, r.member(name, score))))
}

func (r *testShard) zpop(side Side) (job Job) {
	require.NoError(r.t, errorOf(r.s.Fetch(r.now, listName, Taking{Side: side}, 1, &r.fx, func(j *Job) bool {
		job = *j
		return true
	})))
	return job
}

func (r *testShard) members() (all []string) {
	set, err := r.s.SortedSet(listName)
	if require.NoError(r.t, err); set.Len() > 0 {
		set.Range(Lowest, 0, func(member []byte, score float64) bool {
			all = append(all, fmt.Sprint(score, " ", string(member)))
			return true
		})
	}
	return all
}

func TestSortedSetFollowsAModelThroughRestarts(t *testing.T) {
	t.Parallel()
	l, random, model := newLoggedShard(t, 1), rand.New(rand.NewPCG(1, 2)), map[string]int{}
	for step := range 2000 {
		name := strconv.Itoa(random.IntN(300))
		if _, known := model[name]; random.IntN(3) == 0 {
			removed, err := l.s.RemoveMembers(l.now, listName, [][]byte{[]byte(name)}, &l.fx)
			require.NoError(t, err)
			require.Equal(t, known, removed == 1)
			delete(model, name)
		} else {
			model[name] = random.IntN(10)
			l.zadd(name, float64(model[name]))
		}
		if l.saveRecords(); step%500 != 499 {
			continue
		}
		var want []string
		for name, score := range model {
			want = append(want, fmt.Sprint(score, " ", name))
		}
		slices.Sort(want)
		fresh, _ := l.restart(Trust{Complete: true})
		require.Equal(t, want, l.members())
		require.Equal(t, want, fresh.members())
		l.rewrite()
		l.check()
	}
}

func TestScanFindsEachMemberWhileScoresChange(t *testing.T) {
	t.Parallel()
	r, seen := newTestShard(t), map[string]int{}
	for i := range 200 {
		r.zadd(strconv.Itoa(i), float64(i))
	}
	for cursor, page := uint64(0), 0; page == 0 || cursor != 0; page++ {
		set, _ := r.s.SortedSet(listName)
		cursor = set.Scan(cursor, func(member []byte, _ float64) bool {
			seen[string(member)]++
			return false
		})
		r.zadd(strconv.Itoa(page), -float64(page))
	}
	require.Equal(t, slices.Repeat([]int{1}, 200), slices.Collect(maps.Values(seen)))
}

func TestLaterOfTwoJobsWithOneMemberStays(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	r.zadd("a", 1)
	popped := r.zpop(Lowest)
	r.zadd("a", 2)
	require.True(t, r.s.Return(r.now, &popped.ID, popped.NextQueue, popped.DeliverySeq, &r.fx))
	require.Equal(t, []string{"2 a"}, r.members())
	r.check()
	r.pass(0)
	require.Equal(t, 1, r.s.Jobs())
}

func TestReturningElementWaitsBehindASortedSet(t *testing.T) {
	t.Parallel()
	r, w := newTestShard(t), &testWaiter{}
	r.pushTo("q", Right, "element")
	require.ErrorIs(t, errorOf(r.score(1, Scoring{}, r.member("a", 1))), ErrWrongType)
	popped := r.zpop(Left)
	require.NoError(t, errorOf(r.s.Block(r.now, listName, Taking{Side: Left}, w, &r.fx)))
	r.zadd("a", 1)
	require.True(t, r.s.Return(r.now, &popped.ID, popped.NextQueue, popped.DeliverySeq, &r.fx))
	require.ErrorIs(t, errorOf(r.s.Add(r.now, r.spec("q", "job"), &r.fx)), ErrWrongType)
	r.pass(1)
	require.False(t, w.claimed)
	require.Equal(t, "a", string(r.zpop(Highest).Body))
	r.pass(1)
	require.Equal(t, "element", w.body)
}

func TestOldScoreStaysAtHoldersUntilTheNewOneIsCopied(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	m.lead(0)
	leader := m.nodes[0]
	first, second := leader.member("a", 1), leader.member("a", 2)
	for _, member := range []Member{first, second} {
		leader.apply(func(*Shard) { require.NoError(t, errorOf(leader.score(2, Scoring{}, member))) })
		m.pass(100)
		m.refuseCopies(true, 1)
	}
	require.Equal(t, 1.0, m.attributes(first.NewID, 1).Score)
	m.refuseCopies(false, 1)
	m.pass(20_000)
	require.Equal(t, 2.0, m.attributes(second.ChangedID, 1).Score)
	require.Equal(t, 2, m.jobCount())
}

func TestRepeatedIncrementCountsOnce(t *testing.T) {
	t.Parallel()
	r, seed := newTestShard(t), jobid.Seed{Random: [2]uint64{1, 2}}
	r.zadd("a", 1)
	m := Member{[]byte("a"), 5, seed.Next(jobid.Hash16(listName), Forever, false), seed.Next(jobid.Hash16(listName), Forever, false)}
	for range 2 {
		got, err := r.score(1, Scoring{Increment: true}, m)
		require.NoError(t, err)
		require.Equal(t, Scored{Changed: 1, Score: 6}, got)
	}
}

func TestQuotaRefusesAllNewMembersOrNone(t *testing.T) {
	t.Parallel()
	r := limitedShard(t, Rules{MaxJobs: 2})
	r.zadd("a", 1)
	require.ErrorContains(t, errorOf(r.score(1, Scoring{}, r.member("a", 2), r.member("b", 2), r.member("c", 2))), "MAXJOBS")
	require.Equal(t, []string{"1 a"}, r.members())
	r.zadd("b", 2)
	r.zadd("a", 3)
	require.Equal(t, []string{"2 b", "3 a"}, r.members())
}
