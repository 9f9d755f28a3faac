package broker

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/disqo/disqo/server/node"
)

// WorkerID says which connection a worker is.
type WorkerID struct {
	Node   string // the node that it is connected to; "" for this one
	ID     int64  // that of CLIENT ID
	Addr   string
	Joined time.Time
}

// Worker is a connection that has asked for jobs. Only the goroutine that serves the connection may call its exported
// methods; see Workers for how the others learn about its jobs.
type Worker struct {
	WorkerID
	all *Workers

	// The owner changes these under mu, and reads them without it.
	mu     sync.Mutex
	client *Client             // nil after Close, and between HTTP requests
	name   string              // that of the client when it left
	queues map[string]struct{} // that it has asked for
	leases []node.Lease        // its recent deliveries, including some that are over
	since  []int64             // for each of them, in Unix milliseconds

	indexed int  // under mu: so many of the leases are in the index already
	listed  bool // under mu: the worker is in Workers.unindexed

	queueBytes int
	pruneAt    int   // the number of leases at which it looks which are over
	running    []int // reused by prune
}

const (
	leasesLeast = 32   // a worker first looks which leases are over when it has so many
	leasesMost  = 2048 // if more are running, they move to the index

	workerQueueBytes = 32 << 10 // a worker's queues are not remembered beyond this size
	workerQueueCost  = 32       // bytes for each, besides its name
)

// Serve says which client uses the connection now. Each HTTP request is a client of its own. nil means none.
func (w *Worker) Serve(c *Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.name, w.client = w.currentName(), c
}

// currentName returns the name of the worker. The caller holds mu.
func (w *Worker) currentName() string {
	if w.client == nil {
		return w.name
	}
	return w.client.ShownName()
}

// Asks notes that the worker wants jobs from queues.
func (w *Worker) Asks(queues [][]byte) {
	for _, name := range queues {
		if w.queueBytes >= workerQueueBytes {
			return
		}
		if _, known := w.queues[string(name)]; !known {
			w.mu.Lock()
			w.queues[string(name)] = struct{}{}
			w.mu.Unlock()
			w.queueBytes += len(name) + workerQueueCost
		}
	}
}

// Got notes that the worker has got n jobs at a time. lease returns each one. The caller must hold no lock of the node.
func (w *Worker) Got(n int, since int64, lease func(i int) node.Lease) {
	if len(w.leases) >= w.pruneAt {
		w.prune()
	}
	for from := 0; from < n; from += leasesMost {
		if len(w.leases) >= leasesMost {
			w.all.index(w)
			w.compact(nil)
		}
		w.mu.Lock()
		for i := from; i < min(n, from+leasesMost); i++ {
			w.leases, w.since = append(w.leases, lease(i)), append(w.since, since)
		}
		listed := w.listed
		w.listed = true
		w.mu.Unlock()
		if !listed {
			w.all.noteUnindexed(w)
		}
	}
}

// prune forgets the leases that are over. It runs again when their number has doubled, so a delivery costs at most two
// lookups on average.
func (w *Worker) prune() {
	w.running = w.running[:0]
	w.all.node.EachRunning(w.leases, func(i int, _ string) { w.running = append(w.running, i) })
	w.compact(w.running)
	w.pruneAt = max(leasesLeast, 2*len(w.leases))
}

// compact keeps only the leases at some positions, unless the index has them.
func (w *Worker) compact(keep []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for _, i := range keep {
		if i >= w.indexed {
			w.leases[n], w.since[n] = w.leases[i], w.since[i]
			n++
		}
	}
	w.leases, w.since, w.indexed = w.leases[:n], w.since[:n], 0
}

// Memory returns how many bytes the worker holds.
func (w *Worker) Memory() int {
	return w.queueBytes + cap(w.leases)*int(unsafe.Sizeof(node.Lease{})) + 8*(cap(w.since)+cap(w.running))
}

// Close is called when the connection has ended. The index keeps who had the jobs whose leases go on.
func (w *Worker) Close() {
	w.prune()
	w.all.index(w)
	w.all.remove(w)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.name = w.currentName()
	w.client, w.queues, w.leases, w.since, w.running, w.indexed = nil, nil, nil, nil, nil, 0
}

// WorkerState is what a worker is doing at a moment.
type WorkerState struct {
	WorkerID
	Forwarded bool // it is a client of another node, which knows its queues and whether it is still connected
	Name      string
	Queues    []string // sorted
	Waiting   bool     // for a job
	Jobs      []WorkerJob
}

// WorkerJob is a job that a worker has.
type WorkerJob struct {
	ID    node.ID
	Queue string
	Since int64 // Unix milliseconds
}

// SortJobs sorts jobs by age, the oldest first.
func SortJobs(jobs []WorkerJob) {
	slices.SortFunc(jobs, func(a, b WorkerJob) int {
		return cmp.Or(cmp.Compare(a.Since, b.Since), slices.Compare(a.ID[:], b.ID[:]))
	})
}

// state returns the state of the worker with these jobs, which it sorts. Any goroutine may call it.
func (w *Worker) state(jobs []WorkerJob) WorkerState {
	SortJobs(jobs)
	if w.Node != "" {
		return WorkerState{WorkerID: w.WorkerID, Forwarded: true, Jobs: jobs}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return WorkerState{
		WorkerID: w.WorkerID, Name: w.currentName(), Queues: slices.Sorted(maps.Keys(w.queues)), Jobs: jobs,
		Waiting: w.client != nil && w.client.Blocked.Load(),
	}
}
