package stats

import (
	"math/bits"

	"github.com/disqo/disqo/server/rendezvous"
)

// Messages can be lost, so statistics expire unless their sender confirms them. It does that with one digest of all that the
// receiver should have from it. If the receiver has something else, it asks the sender to repeat everything, and what is not
// repeated expires.
//
// The callers of the methods in this file hold Cluster.mu.

// digest is the sum of the hashes of some entries. All versions must compute the same one.
type digest uint64

// digestOf returns the hash of an entry. That of a removed queue is 0.
func digestOf(name string, total bool, q *Queue) digest {
	if *q == (Queue{}) {
		return 0
	}
	h := rendezvous.Weight(name, nil)
	if total {
		h = ^h
	}
	for _, n := range q.fields() {
		h = bits.RotateLeft64((h^uint64(clamp(*n)))*0x9e3779b97f4a7c15, 29)
	}
	return digest(h)
}

// repair confirms, repeats and expires statistics, as far as that is due.
func (c *Cluster) repair(now int64) {
	if c.sentView != c.view && c.isSettled(now) {
		c.sentView = c.view
		c.repeatForAll(now)
	}
	if now-c.repeatedAt >= repeatAfter {
		c.repeatedAt = now
		c.confirm(now)
	}
	if c.fullAt != 0 && now-c.fullAt > c.lifetime() {
		c.fullAt = 0
		c.version++
	}
	c.stepWalk(now)
}

// confirm tells the peers that their statistics are still valid, and checks whether any of this node may have expired.
func (c *Cluster) confirm(now int64) {
	for _, p := range c.peers {
		if d := p.ownSent + c.self.held; d != 0 && !p.needsRepeat && !p.repeating {
			p.out.sendControl(controlDigest, d)
		}
	}
	c.walk.wanted = c.walk.wanted || c.nobody.held != 0
	for id, s := range c.sources {
		switch {
		case s.held == 0 && !s.isMember:
			delete(c.sources, id)
		case s.held != 0 && c.hasExpired(now, &part{from: s}):
			c.walk.wanted = true
		}
	}
}

// receiveControl handles a digest, or a request to repeat everything.
func (c *Cluster) receiveControl(now int64, from *source, kind byte, d digest) {
	switch {
	case kind == controlRepeat:
		c.repeatFor(from)
	case d == from.held:
		from.confirmedAt = now
	default:
		from.out.sendControl(controlRepeat, 0)
	}
}

func (c *Cluster) repeatFor(peer *source) { peer.needsRepeat, c.walk.wanted = true, true }

func (c *Cluster) repeatForAll(now int64) {
	c.repeatedAt, c.walk.wanted = now, true
	for _, p := range c.peers {
		c.repeatFor(p)
	}
}

// lifetime returns after how many milliseconds unconfirmed statistics expire.
func (t *table) lifetime() int64 { return expireAfter + 2*t.walkTime() }

func (c *Cluster) hasExpired(now int64, p *part) bool {
	return p.from != c.self && now-max(p.at, p.from.confirmedAt) > c.lifetime()
}

// walk is a visit of all rows, in steps. There is none while the members stay the same and their digests match.
type walk struct {
	wanted bool // another one begins after the present one
	left   int  // the rows before this place are still to be visited
}

// walkTime returns about how many milliseconds a walk takes.
func (t *table) walkTime() int64 { return int64(len(t.rows)) / stepSize * stepEvery }

// stepWalk visits the next rows.
func (c *Cluster) stepWalk(now int64) {
	w := &c.walk
	if w.left == 0 && w.wanted {
		*w = walk{left: len(c.rows)}
		for _, p := range c.peers {
			p.repeating, p.needsRepeat = p.needsRepeat, false
		}
	}
	for range min(w.left, stepSize) {
		if w.left--; w.left < len(c.rows) && c.rows[w.left] != nil {
			c.review(now, c.rows[w.left])
		}
	}
	for _, p := range c.peers {
		p.repeating = p.repeating && w.left > 0
	}
}

// review drops what has expired in a row, adapts it to the members, and repeats it for the peers that need that.
func (c *Cluster) review(now int64, r *row) {
	collector, alone := c.collectorOf(r), len(c.peers) == 0
	c.dropParts(r, func(p *part) bool { return alone || c.hasExpired(now, p) })
	switch t := r.total; {
	case t == nil:
	case alone, c.hasExpired(now, t):
		c.setTotal(r, part{})
	case t.from == c.self && collector != c.self: // it is shown until the new collector sends one
		c.setTotal(r, part{c.nobody, now, t.Queue})
	}
	moved := r.sentTo != nil && r.sentTo != collector
	if due := moved || collector.repeating; due && r.own != (Queue{}) {
		c.setOwn(r, r.own)
	}
	if !c.sum(now, r) && r.total != nil && r.total.from == c.self {
		for _, p := range c.peers {
			if p.repeating {
				p.out.add(entry{r.name, true, r.total.Queue})
			}
		}
	}
	c.release(r)
}
