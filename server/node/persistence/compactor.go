package persistence

import (
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/aof"
)

// compactor keeps the AOF small. It deletes the oldest segments when they have no live records: records that are needed
// to restore the jobs. If old segments are mostly garbage, it writes their live records again, so that it can delete
// them, too. It also writes the image of a new AOF: all live records, for the first time.
type compactor struct {
	aof        *AOF
	generation *generation
	quit       chan struct{} // closed by stop
	quitOnce   sync.Once
	wg         sync.WaitGroup

	pacer    pacer
	thinning thinning
	excess   map[uint32]int64 // by segment: bytes that rewrites have written beyond what the store counts as live
	spilled  map[uint32]int64 // by segment: bytes that a rewrite has written to it, but that the store counts for the one before

	rewritten int64 // bytes that all rewrites have appended
	pass      fullDiskPass

	imageEnded chan struct{} // closed when the image is complete, or has failed

	mu          sync.Mutex
	hasImage    bool          // all live records are in the AOF
	request     func(error)   // called after the rewrite that a client asked for; nil if none is waiting
	rewriting   bool          // a rewrite is running, or about to start
	began       time.Time     // start of the last rewrite
	lastRewrite time.Duration // -1 if there was none
	lastFailed  bool
	liveBytes   int64 // bytes of live records after the last rewrite
}

// compactEvery is how often the compactor looks at the AOF if nothing wakes it.
const compactEvery = time.Second

// ErrStopped says that a rewrite did not finish.
var ErrStopped = errors.New("node: the AOF was switched off, or the node stopped, before that was done")

func (c *compactor) init(a *AOF, j *generation, hasImage bool) {
	c.aof = a
	c.generation = j
	c.hasImage = hasImage
	c.lastRewrite = -1
	c.quit = make(chan struct{})
	c.imageEnded = make(chan struct{})
	c.excess = map[uint32]int64{}
	c.spilled = map[uint32]int64{}
	c.pacer.load = c.clientLoad
	if hasImage {
		close(c.imageEnded)
	}
}

// countLive sets liveBytes for an AOF that was loaded.
func (c *compactor) countLive() {
	live, _ := c.aof.live(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.liveBytes = live
}

// complete reports whether all live records are in the AOF.
func (c *compactor) complete() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hasImage
}

// start starts the compactor's goroutine. If the AOF has no image, it writes one and then calls done. A Manual node has
// no goroutine, so start itself writes the image.
func (c *compactor) start(done func(error)) {
	if c.aof.manual {
		c.ensureImage(done)
		return
	}
	c.wg.Go(func() {
		if c.ensureImage(done) {
			c.run()
		}
	})
}

// ensureImage writes the image if there is none, and then calls done. It reports whether there is an image.
func (c *compactor) ensureImage(done func(error)) bool {
	if c.complete() {
		return true
	}
	c.pacer.begin()
	err := c.writeImage()
	close(c.imageEnded)
	done(err)
	return err == nil
}

func (c *compactor) run() {
	tick := time.NewTicker(compactEvery)
	defer tick.Stop()
	for {
		select {
		case <-c.quit:
			return
		case <-c.aof.wakeCompactor:
		case <-tick.C:
		}
		c.compact()
	}
}

// RunDue does the work of the goroutines of the AOF and its compactor. For a Manual node, the program calls it.
func (a *AOF) RunDue() {
	if j := a.current.Load(); j != nil {
		j.Log.Tick()
		if j.compactor.complete() {
			j.compactor.compact()
		}
	}
}

func (c *compactor) stop() {
	c.quitOnce.Do(func() { close(c.quit) })
	c.wg.Wait()
	if done := c.takeRequest(); done != nil {
		done(ErrStopped)
	}
}

func (c *compactor) stopped() bool {
	select {
	case <-c.quit:
		return true
	default:
		return false
	}
}

// compactSoon wakes the compactor. It does not block.
func (a *AOF) compactSoon() {
	select {
	case a.wakeCompactor <- struct{}{}:
	default:
	}
}

// Rewrite writes all live records again and deletes the old segments. done is called from another goroutine at the end.
// Errors of Rewrite itself are ErrOff and ErrRewriting.
func (a *AOF) Rewrite(done func(error)) error {
	j := a.current.Load()
	if j == nil {
		return ErrOff
	}
	return j.compactor.requestRewrite(done)
}

func (c *compactor) requestRewrite(done func(error)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped() {
		return ErrOff
	}
	if c.rewriting || c.request != nil || !c.hasImage {
		return ErrRewriting
	}
	c.request = done
	c.aof.compactSoon()
	return nil
}

// takeRequest returns the waiting request, or nil.
func (c *compactor) takeRequest() func(error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	done := c.request
	c.request = nil
	c.rewriting = done != nil // trackRewrite sets it to false
	return done
}

// reclaimRule says when the compactor rewrites old segments by itself: see SetReclaim.
type reclaimRule struct{ percent, minSize atomic.Int64 }

// SetReclaim sets when the AOF is rewritten by itself. It must have at least minSize bytes on disk, and its garbage
// must be more than percent per cent of the live bytes. With percent 0, this never happens, except on a full disk.
func (a *AOF) SetReclaim(percent int, minSize int64) {
	a.reclaimRule.percent.Store(int64(percent))
	a.reclaimRule.minSize.Store(minSize)
}

// compact does a requested rewrite, and then all that reclaim finds to do.
func (c *compactor) compact() {
	c.pacer.begin()
	if done := c.takeRequest(); done != nil {
		done(c.rewriteAll())
	}
	log := c.generation.Log
	awaited := log.AwaitsReclaim()
	for c.reclaim() {
		awaited = log.AwaitsReclaim()
	}
	if awaited { // so the last step has seen all garbage
		log.GiveUpReclaim()
	}
}

// reclaim does one step to make the AOF smaller. It reports whether there may be more to do.
func (c *compactor) reclaim() bool {
	if c.stopped() {
		return false
	}
	log := c.generation.Log
	rule := &c.aof.reclaimRule
	sealed := log.Sealed()
	live, oldest := c.aof.live(log.Head())
	if len(sealed) > 0 && oldest > sealed[0].Number {
		return log.Drop(oldest) == nil
	}
	sizes := log.Sizes()
	garbage := sizes.Sealed + sizes.HeadUsed - live - c.overhead(sealed)
	percent := rule.percent.Load()
	switch {
	case garbage <= sizes.Leeway/2:
		return false // the rewrite itself can waste that much: see aof/DESIGN.md
	case log.Full() != nil:
		// The disk is full, so free space whatever the rule says.
		if len(sealed) == 0 {
			return log.Rotate() == nil // only a sealed segment can be deleted
		}
		if c.isPassOver(sealed[0].Number, live) {
			return false
		}
	case len(sealed) == 0:
		return false
	case percent == 0 || sizes.Disk < c.minSize():
		return false
	case garbage-c.spilled[sealed[0].Number] <= max(live/100*percent, sizes.Leeway/2):
		// What spilled into the oldest segment was rewritten with the one before. The next rewrite would leave such a copy again.
		return false
	case sizes.HeadUsed < sizes.Head/4:
		// Wait: meanwhile, more records of the oldest segment may become garbage. The AOF needs the space only when a
		// quarter of the head is used, and then wakes the compactor.
		return false
	case log.Full() == nil && c.thinBehindBacklog(sealed):
		return true
	case c.isDraining(sealed[0].Number):
		return true
	}
	return c.trackRewrite(func() error { return c.rewriteOldest(sealed) }) == nil
}

// minSize returns the size in bytes up to which the AOF is not rewritten. A disk that is too small for whole segments would be full first.
func (c *compactor) minSize() int64 {
	if c.generation.Log.SegmentSize() < c.generation.options.SegmentSize {
		return 0
	}
	return c.aof.reclaimRule.minSize.Load()
}

// fullDiskPass is one rewrite of each segment on a full disk. Every change of the data begins a new one.
type fullDiskPass struct {
	last    uint32 // the head at its beginning
	live    int64  // bytes at that time
	changes int64  // bytes that had been appended by then, without those of rewrites
}

// isPassOver reports whether each segment has been rewritten since the last change. Then the garbage is what the rewrite itself has
// left, such as the unused ends of segments, and another pass would leave it again.
func (c *compactor) isPassOver(oldest uint32, live int64) bool {
	log := c.generation.Log
	changes := c.clientLoad().appended
	if changes != c.pass.changes || live != c.pass.live {
		c.pass = fullDiskPass{last: log.Head(), live: live, changes: changes}
	}
	return oldest > c.pass.last+1 // a change that was still buffered may be in the next segment
}

// overhead returns the bytes that are neither live nor garbage. The store only estimates the sizes of its records. If the
// difference counted as garbage, an AOF could be rewritten without end.
func (c *compactor) overhead(sealed []aof.SealedSegment) int64 {
	oldest := c.generation.Log.Head()
	measured := int64(0)
	if len(sealed) > 0 {
		oldest = sealed[0].Number
	}
	dropped := func(segment uint32, _ int64) bool { return segment < oldest }
	maps.DeleteFunc(c.excess, dropped)
	maps.DeleteFunc(c.spilled, dropped)
	for _, bytes := range c.excess {
		measured += bytes
	}
	return max(measured, int64(c.aof.shards.Jobs()*aof.RecordOverhead))
}

// trackRewrite runs do, which INFO shows as a rewrite.
func (c *compactor) trackRewrite(do func() error) error {
	c.mu.Lock()
	c.rewriting = true
	c.began = time.Now()
	c.mu.Unlock()
	err := do()
	live, _ := c.aof.live(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rewriting = false
	c.lastFailed = err != nil
	c.liveBytes = live
	c.lastRewrite = time.Since(c.began)
	return err
}

// info returns the part of Info that the compactor knows.
func (c *compactor) info() Info {
	c.mu.Lock()
	defer c.mu.Unlock()
	info := Info{
		State: "on", Rewriting: c.rewriting || c.request != nil, RewriteBegun: c.began,
		LastRewrite: c.lastRewrite, LastFailed: c.lastFailed, Live: c.liveBytes,
	}
	if !c.hasImage {
		info.State = "wait-rewrite"
	}
	return info
}
