package persistence

import (
	"errors"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A rewrite works in small steps, so that it does not hold a shard's lock for long and does not fill the AOF's buffer.
const (
	rewritePositions = 2048     // positions of a shard that one step visits
	rewriteBytes     = 16 << 10 // bytes that one step writes,
	rewriteFraction  = 256      // or this fraction of a segment if that is less
	writeFraction    = 16       // the rewrite waits for the disk when this fraction of a segment is buffered
	sealedFraction   = 8        // this fraction of the sealed segments is rewritten and deleted at a time
)

// writeImage writes all live records for the first time.
func (c *compactor) writeImage() error {
	return c.trackRewrite(func() error {
		err := c.rewrite(c.generation.FirstSegment)
		if err == nil {
			err = c.generation.Log.Image()
		}
		if err == nil {
			c.mu.Lock()
			c.hasImage = true
			c.mu.Unlock()
		}
		return err
	})
}

// rewriteAll seals the head, writes the live records of all sealed segments again, and deletes these segments.
func (c *compactor) rewriteAll() error {
	return c.trackRewrite(func() error {
		log := c.generation.Log
		if err := log.Rotate(); err != nil && !errors.As(err, new(*aof.FullError)) {
			return err
		}
		head := log.Head()
		for sealed := log.Sealed(); len(sealed) > 0 && sealed[0].Number < head; sealed = log.Sealed() {
			if full := log.Full(); full != nil {
				return full // reclaim uses the remaining space if that frees more
			}
			if err := c.rewriteOldest(sealed); err != nil {
				return err
			}
		}
		return nil
	})
}

// rewriteOldest writes the live records of the oldest sealed segments again and deletes these segments. It takes at
// least one segment, and more if their records fit into the space that the AOF keeps for this. So it can finish also if
// the disk becomes full meanwhile.
//
// If the disk is full already, the records of the first segment must fit into the free space. Otherwise the rewrite
// would use up the space and free nothing.
func (c *compactor) rewriteOldest(sealed []aof.SealedSegment) error {
	first := sealed[0].Number
	live := make([]int64, (len(sealed)-1)/sealedFraction+1) // live bytes of the segments from first on
	c.aof.eachLive(func(segment uint32, b int64) {
		if i := max(segment, first) - first; int(i) < len(live) {
			live[i] += b
		}
	})
	sizes := c.generation.Log.Sizes()
	full := c.generation.Log.Full()
	if full != nil && int64(forRewrite(int(live[0])).Bytes) > sizes.Free {
		return full
	}
	sum := live[0]
	below := first + 1
	for _, b := range live[1:] {
		sum += b
		if int64(forRewrite(int(sum)).Bytes) > sizes.Kept/5*4 {
			break
		}
		below++
	}
	return c.rewriteBelow(below)
}

// rewriteBelow writes the live records of all segments before below again, and deletes the segments without live
// records.
func (c *compactor) rewriteBelow(below uint32) error {
	err := c.rewrite(below)
	if err == nil {
		_, oldest := c.aof.live(c.generation.Log.Head())
		err = c.generation.Log.Drop(oldest)
	}
	return err
}

// rewrite writes the live records again that are in segments before below, or not in the AOF.
func (c *compactor) rewrite(below uint32) error {
	for _, sh := range c.aof.shards.All() {
		if err := c.rewriteShard(sh, below); err != nil {
			return err
		}
	}
	return nil
}

func (c *compactor) rewriteShard(sh *shards.Shard, below uint32) error {
	least := c.stepBytes()
	bytes := least
	var logged shards.AOFPos
	for at := (model.Rewrite{Below: below}); !at.Done(); {
		if c.stopped() {
			return ErrStopped
		}
		need := 0 // bytes of the next record if it is larger than a step
		var written, excess int64
		head := c.generation.Log.Head()
		err := c.aof.shards.Apply(sh, forRewrite(bytes), &logged, func(s *store.Shard, _ unit.Millis, fx *model.Effects) {
			framed := shards.FramedSize(&fx.Journal)
			live := liveFrom(s, below)
			need = s.Queues.Rewrite(&at, rewritePositions, bytes, fx)
			written = int64(shards.FramedSize(&fx.Journal) - framed)
			excess = written - (liveFrom(s, below) - live)
		})
		c.excess[c.generation.Log.Head()] += excess
		c.rewritten += written
		if err := c.waitIfBusy(err); err != nil {
			return err
		}
		// Write often: what does not fit into the end of a segment is wasted.
		if sizes := c.generation.Log.Sizes(); sizes.Buffered >= sizes.Head/writeFraction {
			if err := c.generation.Log.Commit(logged.End()); err != nil { // logged.Wait may wait for this rewrite
				return err
			}
		}
		if next := c.generation.Log.Head(); next != head {
			c.spilled[next] = written
		}
		bytes = max(least, need)
		c.pace(written)
	}
	return nil
}

// liveFrom returns the live bytes of a shard in the segments from first on.
func liveFrom(s *store.Shard, first uint32) (bytes int64) {
	s.Table.Live(func(segment uint32, b int64) {
		if segment >= first {
			bytes += b
		}
	})
	return bytes
}

// stepBytes returns how many bytes a step of a rewrite writes.
func (c *compactor) stepBytes() int {
	return int(min(rewriteBytes, max(1<<10, c.generation.Log.Sizes().Head/rewriteFraction)))
}

// forRewrite returns the reservation for rewriting records of so many bytes. It has space for the overhead of the
// smallest possible records.
func forRewrite(bytes int) shards.Reservation {
	return shards.Reservation{Bytes: bytes + (bytes/model.MinPutSize+1)*aof.RecordOverhead, Class: aof.Reclaim}
}

// waitIfBusy waits for a moment and returns nil if the disk is too slow for the AOF (aof.ErrBusy). It returns other
// errors at once.
func (c *compactor) waitIfBusy(err error) error {
	if !errors.Is(err, aof.ErrBusy) || c.aof.manual {
		return err
	}
	select {
	case <-c.quit:
		return ErrStopped
	case <-time.After(compactEvery):
		return nil
	}
}

// eachLive calls yield for each segment with live records of a shard. Several shards may have records in the same
// segment. A record is still needed if only a change that is not in the AOF yet has replaced it.
func (a *AOF) eachLive(yield func(segment uint32, bytes int64)) {
	for _, sh := range a.shards.All() {
		a.shards.ReadSettled(sh, func(s *store.Shard) { s.Table.Live(yield) })
	}
}

// live returns the bytes of all live records, and the oldest segment that has one. If there is none, oldest is head.
func (a *AOF) live(head uint32) (bytes int64, oldest uint32) {
	oldest = head
	a.eachLive(func(segment uint32, b int64) {
		bytes += b
		oldest = min(oldest, segment)
	})
	return bytes, oldest
}
