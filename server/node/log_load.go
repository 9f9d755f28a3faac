package node

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
)

// Loaded says how many jobs were loaded from a log, and what was found in its files.
type Loaded struct {
	store.Settled
	Report *aof.Report
}

// progress counts the bytes of a log that is being loaded.
type progress struct{ read, total atomic.Int64 }

// LoadProgress returns how many bytes of the log have been read, and its size.
func (n *Node) LoadProgress() (read, total int64) {
	return n.loading.read.Load(), n.loading.total.Load()
}

// OpenLog loads a log into an empty node, before Start, and then appends to it. It stops early if ctx ends.
//
// Errors are those of aof.Open, and store.ErrCorrupt for records that no node can have written. After an error, the
// caller must close the node.
func (n *Node) OpenLog(ctx context.Context, o LogOptions) (*Loaded, error) {
	n.logMu.Lock()
	defer n.logMu.Unlock()
	maxQueues := n.queues.max.Swap(math.MaxInt64) // the log may have more queues than a lower limit allows now
	defer n.queues.max.Store(maxQueues)
	if o.ReadOnce {
		o.Policy = aof.No // the log must not say that nothing is missing: later changes are
	}
	times := &logTimes{}
	l := newLoader(ctx, n, times)
	options := n.aofOptions(&o)
	options.Now = func() int64 { // aof.Open calls it first when it has read everything
		n.resumeTime(times)
		return n.logNow()
	}
	log, report, err := aof.Open(options, l.addBatch)
	if err = l.finish(err); err != nil {
		if log != nil {
			log.Abandon()
		}
		return nil, err
	}
	n.resumeTime(times)
	loaded := &Loaded{Report: report}
	trust := store.Trust{
		Complete: report.Clean || report.Always, QueueAll: o.QueueAll, Peers: o.Peers, Shift: n.logTime.offset.Load(),
	}
	n.complete.Store(trust.Complete && !report.Empty && !report.Off)
	if o.ReadOnce {
		n.lastSegment = log.Head()
		log.Abandon()
		return loaded, n.settle(ctx, trust, &loaded.Settled)
	}
	j := n.attach(log, 1, true, o)
	if err = n.settle(ctx, trust, &loaded.Settled); err == nil {
		err = log.Sync(log.End())
	}
	if err != nil {
		n.detach(j)
		log.Abandon()
		return nil, err
	}
	log.Trust() // the log now says which jobs may have been delivered, and that is on disk
	n.recordClock(true)
	j.compactor.countLive()
	j.compactor.start(nil)
	n.guard(j)
	return loaded, nil
}

const (
	chunkBytes = 128 << 10 // a worker gets the records of a shard when there are so many bytes
	chunkQueue = 4         // chunks that may wait for a worker
)

// chunk has records of one shard, in their order. Each record follows its segment number (4 bytes) and length (4
// bytes).
type chunk struct {
	sh   *shard
	data []byte
}

// loader gives the records of a log to workers. All records of a shard go to the same worker, so they keep their order.
type loader struct {
	ctx     context.Context
	n       *Node
	times   *logTimes
	pending [][]byte     // records that were not sent yet, by shard
	queues  []chan chunk // by worker; none if the caller of addBatch does the work
	wg      sync.WaitGroup
	buffers chan []byte           // free buffers for records
	err     atomic.Pointer[error] // the first error of a worker
}

func newLoader(ctx context.Context, n *Node, times *logTimes) *loader {
	l := &loader{
		ctx: ctx, n: n, times: times, pending: make([][]byte, len(n.shards)),
		queues: make([]chan chunk, n.loadWorkers()), buffers: make(chan []byte, 2*len(n.shards)),
	}
	for i := range l.queues {
		l.queues[i] = make(chan chunk, chunkQueue)
		l.wg.Go(func() { l.work(l.queues[i]) })
	}
	return l
}

// addBatch gets the batches of the log in their order. It copies the records.
func (l *loader) addBatch(b *aof.Batch) (err error) {
	l.n.loading.read.Store(b.Done)
	l.n.loading.total.Store(b.Total)
	l.times.lastBatch = b.Time
	if err := l.ctx.Err(); err != nil {
		return err
	}
	b.Records(func(rec []byte) bool {
		err = l.addRecord(b.Segment, rec)
		return err == nil
	})
	if failed := l.err.Load(); err == nil && failed != nil {
		err = *failed
	}
	return err
}

// addRecord adds a record to the pending ones of its shard. Some records belong to many shards.
func (l *loader) addRecord(segment uint32, rec []byte) error {
	low, high, err := store.RecordHash(rec)
	if err != nil {
		return fmt.Errorf("segment %d: %w", segment, err)
	}
	if c, ok := store.ParseClock(rec); ok {
		l.times.clock = c
	}
	for i := int(low >> l.n.hashShift); i <= int(high>>l.n.hashShift); i++ {
		b := l.pending[i]
		if b == nil {
			select {
			case b = <-l.buffers:
			default:
			}
		}
		b = binary.LittleEndian.AppendUint32(b, segment)
		b = binary.LittleEndian.AppendUint32(b, uint32(len(rec)))
		if l.pending[i] = append(b, rec...); len(l.pending[i]) >= chunkBytes {
			l.send(i)
		}
	}
	return nil
}

// send gives the pending records of a shard to its worker.
func (l *loader) send(i int) {
	if len(l.pending[i]) == 0 {
		return
	}
	c := chunk{&l.n.shards[i], l.pending[i]}
	l.pending[i] = nil
	if len(l.queues) == 0 {
		l.replayChunk(c)
		return
	}
	l.queues[i%len(l.queues)] <- c
}

// finish sends the last records and waits for the workers. It returns err, or else the first error of a worker.
func (l *loader) finish(err error) error {
	for i := range l.pending {
		l.send(i)
	}
	for _, q := range l.queues {
		close(q)
	}
	l.wg.Wait()
	if failed := l.err.Load(); err == nil && failed != nil {
		err = *failed
	}
	return err
}

func (l *loader) work(chunks <-chan chunk) {
	for c := range chunks {
		l.replayChunk(c)
	}
}

// replayChunk applies the records of a chunk to its shard, and keeps the buffer for later chunks unless it is very
// large.
func (l *loader) replayChunk(c chunk) {
	if l.err.Load() != nil {
		return
	}
	var err error
	_ = l.n.apply(c.sh, reservation{}, &LogPos{}, func(s *store.Shard, _ int64, _ *store.Effects) {
		err = replay(s, c.data)
	})
	if err != nil {
		l.err.CompareAndSwap(nil, &err)
	}
	if cap(c.data) <= 2*chunkBytes {
		select {
		case l.buffers <- c.data[:0]:
		default:
		}
	}
}

// loadWorkers returns how many goroutines load a log. A Manual node has none.
func (n *Node) loadWorkers() int {
	if n.manual {
		return 0
	}
	return runtime.GOMAXPROCS(0)
}

// replay applies the records of a chunk to a shard.
func replay(s *store.Shard, data []byte) error {
	le := binary.LittleEndian
	for len(data) > 0 {
		segment, n := le.Uint32(data), le.Uint32(data[4:])
		rec := data[8 : 8+n]
		if data = data[8+n:]; len(data) > 0 {
			s.ExpectRecord(data[8:][:le.Uint32(data[4:])])
		}
		if err := s.Replay(rec, segment); err != nil {
			return fmt.Errorf("segment %d: %w", segment, err)
		}
	}
	return nil
}

// settlePositions is how many positions settleShard visits before it releases the shard's lock for a moment.
const settlePositions = 256

// settle ends the loading: it puts the jobs into their queues, and removes expired ones. All workers do this at the
// same time. It adds the numbers of jobs to sum.
func (n *Node) settle(ctx context.Context, trust store.Trust, sum *store.Settled) error {
	var wg sync.WaitGroup
	var mu sync.Mutex
	var failed error
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	n.loadRules() // for jobs that have expired
	defer n.loadRules()
	next := atomic.Int64{}
	work := func() {
		for i := next.Add(1) - 1; i < int64(len(n.shards)); i = next.Add(1) - 1 {
			var part store.Settled
			err := n.settleShard(ctx, &n.shards[i], trust, &part)
			if err != nil {
				cancel()
			}
			mu.Lock()
			failed = cmp.Or(failed, err)
			sum.Add(part)
			mu.Unlock()
		}
	}
	if n.manual {
		work()
	}
	for range n.loadWorkers() {
		wg.Go(work)
	}
	wg.Wait()
	if sum.Jobs > 0 {
		n.emptyAt.Store(0)
	}
	n.loadSchedules()
	return failed
}

func (n *Node) settleShard(ctx context.Context, sh *shard, trust store.Trust, part *store.Settled) (err error) {
	need := reservation{settlePositions * (store.StateSize + aof.RecordOverhead), aof.Reclaim}
	if trust.Complete {
		need = reservation{} // only jobs that may have been delivered need a record
	}
	for pos := int64(0); pos >= 0 && err == nil; {
		if err = ctx.Err(); err != nil {
			return err
		}
		err = n.apply(sh, need, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			pos = s.Settle(now, pos, settlePositions, trust, fx, part)
		})
	}
	return err
}
