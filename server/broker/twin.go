package broker

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/disqo/disqo/replication"
)

// If two processes have the same id, the one that started later is the clone, and withdraws. It needs proof: the other
// process must say so itself. So a node that has moved to another address is never taken for a clone.

const (
	// twinSearchTime limits how long a start waits for the nodes that it asks. They may be loading, or silent.
	twinSearchTime = 500 * time.Millisecond
	// twinSearchRest limits the rest of that wait after a peer has said that it knows no such process.
	twinSearchRest = 50 * time.Millisecond
	// twinProofTime limits the wait for a process that somebody has reported. It is also the least time between two
	// hints that are followed.
	twinProofTime = time.Second
)

// FindTwin makes the node withdraw if a running node has its id. It must be called before the cluster is started, so
// that no gossip of a clone misleads the peers.
func (b *Broker) FindTwin(ctx context.Context) {
	search, cancel := context.WithTimeout(ctx, twinSearchTime)
	defer cancel()
	id := b.Node.Self.ID()
	var wg sync.WaitGroup
	for _, at := range b.Cluster.TwinSources() {
		wg.Go(func() {
			answer := b.askForTwin(search, at)
			if answer.At.IsValid() {
				at = answer.At
				answer = b.askForTwin(ctx, at)
			}
			switch {
			case answer.Twin:
				b.Cluster.Withdraw(id, at)
				cancel()
			case answer.Unlinked:
				time.AfterFunc(twinSearchRest, cancel)
			}
		})
	}
	wg.Wait()
}

// followTwinHints finds a twin that FindTwin could not reach. It runs until the broker ends.
func (b *Broker) followTwinHints() {
	for {
		select {
		case <-b.ending.Done():
			return
		case at := <-b.Cluster.TwinHints():
			id := b.Node.Self.ID()
			if answer := b.askForTwin(b.ending, at); answer.Twin && answer.Older {
				b.Cluster.Withdraw(id, at)
			}
		}
		select {
		case <-b.ending.Done():
		case <-time.After(twinProofTime):
		}
	}
}

// askForTwin asks the node at an address about the id of this node. Without an answer, it returns the zero value.
func (b *Broker) askForTwin(ctx context.Context, at netip.AddrPort) (answer replication.TwinAnswer) {
	ctx, cancel := context.WithTimeout(ctx, twinProofTime)
	defer cancel()
	nc, err := b.Cluster.DialAddress(ctx, at)
	if err == nil {
		answer, err = b.Node.Peers.AskForTwin(ctx, nc)
	}
	if err != nil {
		b.Log.Debug("cluster: no answer about this node's id", "address", at, "error", err)
	}
	return answer
}
