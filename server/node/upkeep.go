package node

import (
	"github.com/disqo/disqo/store"
)

// Upkeep is work that has no exact time. RunDue does it up to ten times a second. The node wakes up for it only while
// hasUpkeep is true.

// hasUpkeep reports whether the node has queues or peers, searches for peers, or is short of memory.
func (n *Node) hasUpkeep() bool {
	return n.queues.taken.Load() > 0 || n.Size() > 1 || n.isCrowded() || !n.Unled() || n.HasLists()
}

const (
	sweepBatch = 128 // queues of a shard that one upkeep looks at

	// After these times without use, in milliseconds, an idle queue is removed.
	idleLimit     = 300_000
	idleLimitLow  = 10_000 // at memory level 1
	idleLimitFull = 2_000  // at memory level 2
)

// dropIdleQueues removes queues that nobody has used for a while.
func (n *Node) dropIdleQueues() {
	limit := [...]int64{idleLimit, idleLimitLow, idleLimitFull}[n.MemoryLevel()]
	if memoryLevel(n.queues.taken.Load(), n.queues.max.Load()) == 2 { // nearly max-queues
		limit = idleLimitFull
	}
	for i := range n.shards {
		_ = n.apply(&n.shards[i], forJobs(sweepBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			s.Sweep(now, limit, sweepBatch, fx)
			s.RenewWatches(now, n.watched, fx)
		})
	}
}

// upkeep does the upkeep of a node in a cluster.
func (n *Node) upkeep() {
	n.forgetRemoved()
	n.shareStats()
	n.estimateQuotas()
	n.runPeerPurges()
	n.tellExpired()
	if n.Size() == 1 {
		if !n.Unled() {
			n.updateView()
		}
		n.takeOver() // the other holders may have been forgotten
		return
	}
	n.updateView()
	n.takeOver()
	n.keepLists()
	n.keepAudiences()
	if n.peers.resumeNeeded.Swap(false) {
		n.relink()
		n.resendCopies()
		n.resumeCopies()
	}
	n.catchUpPeers()
	n.askAgain()
	if n.peers.checkNeeded.Swap(false) {
		n.checkCopies()
	}
	n.repairCopies()
	n.requestJobs()
	n.keepOrder()
	n.searchJobs()
	n.drainStep()
}

// relinkBatch is for how many jobs relink reserves space in the log.
const relinkBatch = 1024

// relink is called when links to peers began or ended. It repeats this node's requests for jobs, and hands over
// the jobs that those peers wait for.
func (n *Node) relink() {
	p := &n.peers
	p.mu.Lock()
	changed := store.SetOf(p.relinked...)
	p.relinked = nil
	p.mu.Unlock()
	changed.Minus(p.view.Load().Gone).Each(func(number uint16) bool {
		n.stats.Greet(p.index.ID(number))
		return true
	})
	for i := range n.shards {
		sh := &n.shards[i]
		if !changed.Empty() { // this needs no space in the log, so that a full disk does not stop it
			n.applyUnlogged(sh, func(s *store.Shard, now int64, _ *store.Effects) { s.Relink(now, changed) })
			p.catchUp.pending = true
		}
	}
	n.serveNodes()
}

// serveNodes hands over the jobs that peers wait for.
func (n *Node) serveNodes() {
	for i := range n.shards {
		for more := true; more; {
			err := n.apply(&n.shards[i], forJobs(relinkBatch), &LogPos{},
				func(s *store.Shard, now int64, fx *store.Effects) { more = s.ServeNodes(now, relinkBatch/2, fx) })
			if err != nil {
				break // Sweep hands the jobs over later
			}
		}
	}
}

const (
	searchBatch     = 1024 // positions that are searched before the shard's lock is released for a moment
	searchSteps     = 256  // batches of one upkeep, beyond one for each shard
	searchQuestions = 8192 // no further batch follows after so many
)

// searchJobs goes on with the search for jobs whose place is unknown, as fast as the links allow.
func (n *Node) searchJobs() {
	steps, questions := 0, 0
	for i := range n.shards {
		for more := true; more; steps++ {
			n.applyUnlogged(&n.shards[i], func(s *store.Shard, now int64, fx *store.Effects) {
				more = s.Search(now, searchBatch, fx)
				questions += len(fx.Outbox.Mail)
			})
			if !more || steps >= searchSteps || questions >= searchQuestions {
				break
			}
			if backlog, _ := n.outboxes(); backlog > catchUpBacklog {
				break
			}
		}
	}
}

// requestJobs asks the peers for jobs that consumers of this node wait for.
func (n *Node) requestJobs() {
	for i := range n.shards {
		waited := false
		n.shards[i].read(func(s *store.Shard) { waited = s.HasWaiters() })
		if waited {
			n.applyUnlogged(&n.shards[i],
				func(s *store.Shard, now int64, fx *store.Effects) { s.RequestForWaiters(now, fx) })
		}
	}
}

// resumeBatch is how many positions resumeCopies visits before it releases the shard's lock for a moment.
const resumeBatch = 512

// resumeCopies is called when a peer can take copies again, or has restarted. It continues to make copies that no node
// could take before. It also announces dead jobs to restarted peers again, because their logs may have lost that.
func (n *Node) resumeCopies() {
	p := &n.peers
	p.mu.Lock()
	restarted := store.SetOf(p.restarted...)
	p.restarted = nil
	p.mu.Unlock()
	for i := range n.shards {
		for pos := int64(0); pos >= 0; {
			n.applyUnlogged(&n.shards[i], func(s *store.Shard, now int64, _ *store.Effects) {
				pos = s.Resume(now, pos, resumeBatch, restarted)
			})
		}
	}
}

// forgetBatch is how many jobs forgetRemoved visits before it releases the shard's lock for a moment.
const forgetBatch = 512

// forgetRemoved removes nodes that left the cluster from the holders of all jobs.
func (n *Node) forgetRemoved() {
	n.peers.mu.Lock()
	removed := n.peers.removed
	n.peers.removed = nil
	n.peers.mu.Unlock()
	if len(removed) > 0 {
		n.peers.checkNeeded.Store(true)
	}
	for k, number := range removed {
		for i := range n.shards {
			if !n.forgetHolder(&n.shards[i], number) {
				n.peers.mu.Lock()
				n.peers.removed = append(n.peers.removed, removed[k:]...) // try again at the next upkeep
				n.peers.mu.Unlock()
				return
			}
		}
	}
}

// forgetHolder removes a node from the holders of all jobs of a shard. It reports false if the log has no space.
func (n *Node) forgetHolder(sh *shard, number uint16) bool {
	for pos := int64(0); pos >= 0; {
		err := n.apply(sh, forJobs(forgetBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			pos = s.Forget(now, number, pos, forgetBatch, fx)
		})
		if err != nil {
			return false
		}
	}
	return true
}
