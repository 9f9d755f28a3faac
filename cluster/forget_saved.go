package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// removals is what nodes.conf holds about FORGET.
type removals struct {
	forgotten   []forgottenNode // by this node
	forgottenBy []forgottenNode // the peers that have forgotten this node, each with the epoch of this node
	metEpoch    int64           // see meta
}

// The lines of removals. All versions ignore unknown lines that begin with vars.
const (
	forgottenLine   = "vars forgotten %s %d %d\n" // id, time, epoch
	forgottenByLine = "vars removed-by %s %d\n"   // id, epoch
	metLine         = "vars met %d\n"
)

// parse reads a line of nodes.conf, if it is one of these.
func (r *removals) parse(line string) {
	matches := func(format string, values ...any) bool {
		n, _ := fmt.Sscanf(line, format, values...) // later versions may add words
		return n == len(values)
	}
	var f forgottenNode
	switch {
	case matches(forgottenLine, &f.id, &f.at, &f.epoch) && ValidID(f.id):
		r.forgotten = append(r.forgotten, f)
	case matches(forgottenByLine, &f.id, &f.epoch):
		r.forgottenBy = append(r.forgottenBy, f)
	case matches(metLine, &f.epoch):
		r.metEpoch = f.epoch
	}
}

func (r *removals) format() string {
	var b strings.Builder
	for _, f := range r.forgotten {
		fmt.Fprintf(&b, forgottenLine, f.id, f.at, f.epoch)
	}
	for _, f := range r.forgottenBy {
		fmt.Fprintf(&b, forgottenByLine, f.id, f.epoch)
	}
	if r.metEpoch != 0 {
		fmt.Fprintf(&b, metLine, r.metEpoch)
	}
	return b.String()
}

// setOwnRemoval sets what the next write says about the FORGETs of this node itself.
func (i *Identity) setOwnRemoval(forgottenBy []forgottenNode, metEpoch int64) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.removals.forgottenBy, i.removals.metEpoch = forgottenBy, metEpoch
}

// currentRemovals returns what must be saved. The caller holds c.mu.
func (c *Cluster) currentRemovals() removals {
	r := removals{forgotten: c.peers.tombstones(), metEpoch: c.metEpoch}
	for id, p := range c.peers {
		if p.shown() && p.forgotEpoch != 0 {
			r.forgottenBy = append(r.forgottenBy, forgottenNode{id: id, epoch: p.forgotEpoch})
		}
	}
	slices.SortFunc(r.forgottenBy, func(a, b forgottenNode) int { return cmp.Compare(a.id, b.id) })
	return r
}

// restoreRemovals is called before Start, when the table has the saved members.
func (c *Cluster) restoreRemovals(r removals) {
	c.metEpoch, c.epoch = r.metEpoch, max(c.epoch, r.metEpoch+1)
	for _, f := range r.forgotten {
		c.peers.hide(f.id, false, f.epoch, time.UnixMilli(f.at))
	}
	for _, f := range r.forgottenBy {
		if p := c.peers[f.id]; p != nil {
			p.forgotEpoch = f.epoch
		}
	}
	c.removed.Store(c.peers.mostHaveForgotten())
}
