package errand

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// This file is only for nodes of version 0.3, which take no part in errands. A node that finds no other holder of a job asks them to
// run WORKING, one after the other, so that only one of them has the lease then.

const (
	renewWaitOne = time.Second     // for the answer of one node
	renewWaitAll = 3 * time.Second // no further node is asked after it
)

// renewals are the requests that wait for an answer. Each waiting client has one.
type renewals struct {
	mu      sync.Mutex
	last    uint32
	waiting map[uint32]chan wire.Renewed
}

// WorkingElsewhere is Working for a job that this node does not know. It waits for other nodes, except in a Hold.
func (es *Errands) WorkingElsewhere(id *jobid.ID, token int64) (retry uint32, err error) {
	if es.shards.Held() || es.shards.Get(id, func(*store.Job) {}) {
		return 0, store.ErrNoJob
	}
	deadline := es.waits.DeadlineIn(renewWaitAll)
	for _, peer := range es.mayRenew(id) {
		if deadline.Passed() {
			break
		}
		switch answer := es.renewAt(peer, id, token); {
		case answer.TooLate:
			return 0, store.ErrTooLate
		case !answer.NoJob:
			return answer.Retry, nil
		}
	}
	return 0, store.ErrNoJob
}

// mayRenew returns the peers that can be asked. The one that made the job comes first, because it is likely to hold it.
func (es *Errands) mayRenew(id *jobid.ID) (list []uint16) {
	v := es.peers.View()
	peers.Working(v).And(v.Outdated).Each(func(number uint16) bool {
		at := len(list)
		if peer := es.peers.Index.ID(number); bytes.HasPrefix(peer[:], id.Node()[:]) {
			at = 0
		}
		list = slices.Insert(list, at, number)
		return true
	})
	return list
}

// renewAt asks one peer. If it does not answer in time, it counts as a node without the job.
func (es *Errands) renewAt(peer uint16, id *jobid.ID, token int64) wire.Renewed {
	r, answer := &es.renewals, make(chan wire.Renewed, 1)
	r.mu.Lock()
	if r.last++; r.waiting == nil {
		r.waiting = map[uint32]chan wire.Renewed{}
	}
	request := &wire.Renew{ID: *id, Request: r.last, Token: token}
	r.waiting[request.Request] = answer
	r.mu.Unlock()
	defer r.take(request.Request)
	es.shards.ApplyUnlogged(es.shards.ByHash(id.Hash()), func(s *store.Shard, _ int64, fx *store.Effects) { s.AskToRenew(peer, request, fx) })
	if m, ok := clock.ReceiveBy(es.waits.DeadlineIn(renewWaitOne), answer); ok {
		return m
	}
	return wire.Renewed{NoJob: true}
}

// take ends a request, and returns the channel for its answer: nil if it had ended before.
func (r *renewals) take(request uint32) chan<- wire.Renewed {
	r.mu.Lock()
	defer r.mu.Unlock()
	answer := r.waiting[request]
	delete(r.waiting, request)
	return answer
}

// ReceiveRenewed passes an answer to the client that waits for it.
//
// Invariant: a request takes one answer, so this never blocks.
func (es *Errands) ReceiveRenewed(m *wire.Renewed) {
	if answer := es.renewals.take(m.Request); answer != nil {
		answer <- *m
	}
}
