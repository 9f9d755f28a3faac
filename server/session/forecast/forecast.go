// Package forecast is the dry run of a transaction. It follows the commands in their order without changing a job, and finds out
// whether a queue would refuse an addition, and by how much the memory would grow.
//
// This file has the result and the commands for jobs. lists.go follows the elements of lists and sorted sets.
package forecast

import (
	"cmp"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// Step is the part of a command in a dry run. It is zero if the command does not matter to additions.
type Step struct {
	Follow    Follow
	Removes   bool // it may end jobs, so it does not run if an addition is refused
	WholeKeys bool // what it removes are the keys that it names
	Opaque    bool // it changes what queues accept in a way that a Forecast cannot follow
}

// TakesJobs reports whether the command removes jobs from a queue, rather than the whole key.
func (s *Step) TakesJobs() bool { return s.Removes && !s.WholeKeys }

// Follow notes what a command would do. args have the full names of queues.
type Follow func(f *Forecast, args [][]byte)

// Forecast has the effects of the commands so far. Its user sets the exported fields, and holds the transaction lock of all lists.
type Forecast struct {
	Node       *node.Node
	Config     *config.Config
	ByConsumer bool                     // see model.Spec
	Elsewhere  func(id *jobid.ID) bool  // reports whether another node holds a job that this one lacks
	KeyedJobs  map[unique.Name]jobid.ID // what other nodes have said about keys; may be nil

	refusal        error
	added, removed model.Load // with bytes of memory
	unsized        int64      // removed jobs that only other nodes hold
	taken          int        // removed elements
	leftovers      int64      // bytes that moves and new scores leave while a peer does not answer
	jobs           []Job
	queues         map[string]*queue
	ended          map[jobid.ID]bool
	named          map[jobid.ID]bool // the jobs of EndJob, also the unknown ones; only kept for KeyedJobs
	uncounted      map[uint16]bool   // see StopCounting
	zeros          []byte            // see blank
}

// Job is what an ADDJOB adds.
type Job struct {
	Spec  *model.Spec
	Async bool
}

// Refusal returns the error of the first addition that would be refused, apart from memory, disk and copies.
func (f *Forecast) Refusal() error { return f.refusal }

// Refuse notes the error of an addition, which may be nil.
func (f *Forecast) Refuse(err error) { f.refusal = cmp.Or(f.refusal, err) }

// Jobs returns what the ADDJOBs add.
func (f *Forecast) Jobs() []Job { return f.jobs }

// Growth returns the net growth in bytes. A body counts the same as a job, an element or a member, so moving it is no growth.
func (f *Forecast) Growth() int64 { return f.added.Bytes - f.removed.Bytes }

// Leftovers returns by how many bytes the memory grows because old entries stay while a peer does not answer. It is 0 or less if the
// commands free more than that.
func (f *Forecast) Leftovers() int64 {
	entries := f.leftovers + min(f.added.Jobs, f.removed.Jobs)*store.ReplacedCost
	freed := f.removed.Bytes - f.removed.Jobs*store.ElementCost(0) // only the bodies
	used := f.added.Bytes + f.added.Jobs*(store.ReplacedCost-store.ElementCost(0))
	return min(entries, f.leftovers+used-freed)
}

// IsRetry reports whether each new job replaces one of about its size. A quarter more leaves room for a counter or an error text.
func (f *Forecast) IsRetry() bool {
	if f.added.Jobs == 0 || f.added.Jobs > f.removed.Jobs+f.unsized {
		return false
	}
	freed := f.removed.Bytes + f.unsized*f.added.Bytes/f.added.Jobs
	return f.added.Bytes <= freed+freed/4
}

// StopCounting notes that a command makes room in the queues with a hash, and that only running it can tell how much.
// Later ADDJOBs must check MAXLEN and quotas themselves.
func (f *Forecast) StopCounting(hash uint16) { put(&f.uncounted, hash, true) }

// Counts reports whether MAXLEN and the quotas have been checked for the ADDJOBs to a queue.
func (f *Forecast) Counts(name []byte) bool { return !f.uncounted[jobid.Hash16(name)] }

// AddJob follows an ADDJOB. It keeps the spec.
func (f *Forecast) AddJob(spec *model.Spec, async bool) {
	spec.ByConsumer = f.ByConsumer
	if f.isDuplicate(spec) {
		return
	}
	f.jobs = append(f.jobs, Job{spec, async})
	q := f.queue(spec.Queue)
	checked := *spec
	if !f.Counts(spec.Queue) {
		checked.SkipQuotas()
	}
	f.add(q, &checked)
	if spec.Delay == 0 {
		q.Length++
	}
}

// isDuplicate reports whether an ADDJOB would only return the ID of the job that has its key.
func (f *Forecast) isDuplicate(spec *model.Spec) (duplicate bool) {
	if len(spec.Unique) > 0 && f.Counts(spec.Queue) {
		f.Node.Shards.ByQueue(spec.Queue).Read(func(s *store.Shard) {
			id, taken := s.KeyedJob(f.Node.Clock.Now(), spec)
			duplicate = taken && !f.ended[id]
			if id, elsewhere := f.KeyedJobs[keyOf(spec)]; elsewhere && !taken {
				duplicate = !f.named[id]
			}
		})
	}
	return duplicate
}

// FreeKeys returns the UNIQUE keys that the forecast has taken to be free.
func (f *Forecast) FreeKeys() (keys []unique.Name) {
	for _, job := range f.jobs {
		if len(job.Spec.Unique) > 0 {
			keys = append(keys, keyOf(job.Spec))
		}
	}
	return keys
}

func keyOf(spec *model.Spec) unique.Name {
	return unique.Name{Queue: string(spec.Queue), Text: string(spec.Unique)}
}

// EndJob follows the acknowledgement or deletion of a job. token is that of a delivery, or 0.
func (f *Forecast) EndJob(id jobid.ID, token int64) {
	if f.ended[id] {
		return
	}
	if len(f.KeyedJobs) > 0 {
		put(&f.named, id, true)
	}
	var name string
	var e element
	var known, ends, queued bool
	f.Node.Shards.ByHash(id.Hash()).Read(func(s *store.Shard) {
		var j *model.Job
		if j, known = s.Queues.WouldEnd(&id, token); j != nil {
			name = j.Queue
			e = elementOf(j)
			ends = true
			queued = j.State == model.Queued
		}
	})
	switch {
	case ends:
		q := f.queue([]byte(name))
		f.remove(q, e, notByPop)
		if queued {
			q.Length--
		}
	case !known && f.Elsewhere(&id):
		f.unsized++
	default:
		return
	}
	put(&f.ended, id, true)
}

// add checks and counts a new job.
func (f *Forecast) add(q *queue, spec *model.Spec) {
	e := element{size: len(spec.Body), group: groupOf(spec.Attributes)}
	if f.refusal == nil {
		q.Group = q.groups[e.group]
		f.refusal = f.Node.Queues.CheckAddition(spec, &q.Outlook)
	}
	q.count(e, 1)
	f.added = f.added.Plus(e.memory())
}

// The values of the argument popped.
const (
	byPop    = true
	notByPop = false
)

// remove counts a job that ends. A popped one stays in the quotas until the client has it.
func (f *Forecast) remove(q *queue, e element, popped bool) {
	if !popped {
		q.count(e, -1)
	}
	f.removed = f.removed.Plus(e.memory())
}

// element is what memory and quotas count of a job.
type element struct {
	size  int
	group string
}

func elementOf(j *model.Job) element { return element{len(j.Body), groupOf(j.Attributes)} }

func (e element) memory() model.Load { return model.Load{Jobs: 1, Bytes: store.ElementCost(e.size)} }

func groupOf(a *wire.Attributes) string {
	if a == nil {
		return ""
	}
	return string(a.Group)
}

// put sets a value in a map that may be nil.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}
