package task

import (
	"errors"
	"math"
	"time"

	"github.com/disqo/disqo/client"
)

// Option is a setting of a task. Those of [New] are defaults, which the options of a call override. Times are rounded up to seconds.
type Option func(*options)

type options struct {
	queue     string
	timeLimit time.Duration
	strict    bool
	catchUp   client.Option // nil: the broker decides
	cleanUp   bool
	ofBatch   bool // they are for the job of a batch
	jobOptions
	keyOptions
}

// jobOptions are the options that a batch stores for its tasks. Times are in seconds, and 0 or nil leaves the choice to the broker.
type jobOptions struct {
	Delay    int64     `json:"delay,omitempty"`
	At       int64     `json:"at,omitempty"` // since 1970
	Retry    int64     `json:"retry,omitempty"`
	TTL      int64     `json:"ttl,omitempty"`
	Keep     int64     `json:"keep,omitempty"`
	Priority *uint32   `json:"priority,omitempty"`
	MaxTries int       `json:"maxtries,omitempty"`
	Backoff  *[2]int64 `json:"backoff,omitempty"`
	Group    string    `json:"group,omitempty"`
}

type keyOptions struct {
	key      string
	stays    time.Duration
	replace  bool
	maxDelay time.Duration
}

const defaultQueue = "default"

// Queue is the queue of the task. The default is "default".
func Queue(name string) Option { return func(o *options) { o.queue = name } }

// TimeLimit is how long the task may run, in place of the TimeLimit of its worker. Then its context ends, and it has failed.
// It is for [New] only.
func TimeLimit(d time.Duration) Option { return func(o *options) { o.timeLimit = d } }

// Strict keeps a worker from running the task if an argument is missing, as after a rename. The worker then gives the job back, as it does
// with arguments that it cannot read. Pointers, and fields with omitempty or omitzero, are optional. The fields of nested structs are not
// checked, unless they are embedded. It is for [New] only.
func Strict() Option { return func(o *options) { o.strict = true } }

// CatchUp lets a schedule add one job for the runs that it has missed while no node was up. By default, it does so unless its next run is
// nearer. It is for [Task.Periodic] and [Task.Schedule] only.
func CatchUp() Option { return func(o *options) { o.catchUp = client.CatchUp() } }

// NoCatchUp lets a schedule skip the runs that it has missed. It is for [Task.Periodic] and [Task.Schedule] only.
func NoCatchUp() Option { return func(o *options) { o.catchUp = client.NoCatchUp() } }

// CleanUp lets a batch delete its successful tasks when it ends, unless they have a result or a Keep. It is for [App.Batch] only.
func CleanUp() Option { return func(o *options) { o.cleanUp = true } }

// Delay runs the task after this time.
func Delay(d time.Duration) Option {
	return func(o *options) {
		o.Delay = seconds(d)
		o.At = 0
	}
}

// At runs the task at this time, or at once if the time has passed.
func At(t time.Time) Option {
	return func(o *options) {
		o.Delay = 0
		o.At = max(0, t.Add(time.Second-1).Unix())
	}
}

// Unique enqueues the task only if its queue has no unfinished job with this key. Otherwise the handle is that of the other job. The key
// stays taken for the time stays, even if the task is done by then.
func Unique(key string, stays time.Duration) Option {
	return func(o *options) { o.keyOptions = keyOptions{key: key, stays: stays} }
}

// Replace enqueues the task in place of the unfinished job of its queue that has this key. With [Delay], a burst of calls leaves one
// task, which has the last arguments. See [client.Replace].
func Replace(key string) Option {
	return func(o *options) { o.keyOptions = keyOptions{key: key, replace: true, maxDelay: o.maxDelay} }
}

// MaxDelay limits how long a series of calls with [Replace] can postpone the task.
func MaxDelay(d time.Duration) Option { return func(o *options) { o.maxDelay = d } }

// Group puts the task into a group of its queue, for example that of one customer. See [client.Group].
func Group(key string) Option { return func(o *options) { o.Group = key } }

// Priority is 0 for the most urgent tasks. The default is 1024.
func Priority(n uint32) Option { return func(o *options) { o.Priority = &n } }

// MaxTries is after how many failures the task is dead. The default is that of the queue, or else never.
func MaxTries(n int) Option { return func(o *options) { o.MaxTries = n } }

// Backoff is how long the task waits after its first failure. The time doubles with each failure, up to longest.
func Backoff(first, longest time.Duration) Option {
	return func(o *options) { o.Backoff = &[2]int64{seconds(first), seconds(longest)} }
}

// Retry is how long a worker may be silent before another one gets the task. 0 means the default of the queue, or else 5 minutes.
func Retry(d time.Duration) Option { return func(o *options) { o.Retry = seconds(d) } }

// TTL is how long the task exists, even if nobody has run it. See [client.TTL].
func TTL(d time.Duration) Option { return func(o *options) { o.TTL = seconds(d) } }

// Keep is how long the broker keeps the outcome and result of the task. [Handle.Wait] needs it, unless the queue has KEEP.
func Keep(d time.Duration) Option { return func(o *options) { o.Keep = seconds(d) } }

func seconds(d time.Duration) int64 { return max(0, int64(math.Ceil(d.Seconds()))) }

func duration(seconds int64) time.Duration { return time.Duration(seconds) * time.Second }

// with returns the options of one call.
func (o options) with(more []Option) (options, error) {
	limit := o.timeLimit
	strict := o.strict
	if len(more) > 0 {
		changed := o // only this copy needs the heap
		for _, set := range more {
			set(&changed)
		}
		o = changed
	}
	switch {
	case o.cleanUp && !o.ofBatch:
		return o, errors.New("disqo: CleanUp is for a batch: give it only to Batch")
	case o.timeLimit != limit:
		return o, errors.New("disqo: only the worker knows a TimeLimit: give it to task.New")
	case o.strict != strict:
		return o, errors.New("disqo: only the worker checks the arguments: give Strict to task.New")
	case o.queue == "":
		return o, errors.New("disqo: the Queue of a task needs a name")
	case o.replace && o.key == "":
		return o, errors.New("disqo: Replace needs a key")
	}
	return o, nil
}

// forAdd returns the options as the client takes them.
func (o options) forAdd() []client.Option {
	all := o.jobOptions.forAdd()
	if o.replace {
		all = append(all, client.Replace(o.key))
	} else if o.key != "" {
		all = append(all, client.Unique(o.key, o.stays))
	}
	if o.maxDelay > 0 {
		all = append(all, client.MaxDelay(o.maxDelay))
	}
	return all
}

func (o jobOptions) forAdd() (all []client.Option) {
	if wait := o.wait(); wait > 0 {
		all = append(all, client.Delay(wait))
	}
	if o.Retry > 0 {
		all = append(all, client.Retry(duration(o.Retry)))
	}
	if o.TTL > 0 {
		all = append(all, client.TTL(duration(o.TTL)))
	}
	if o.Keep > 0 {
		all = append(all, client.Keep(duration(o.Keep)))
	}
	if o.Priority != nil {
		all = append(all, client.Priority(*o.Priority))
	}
	if o.MaxTries != 0 {
		all = append(all, client.MaxTries(o.MaxTries))
	}
	if o.Backoff != nil {
		all = append(all, client.Backoff(duration(o.Backoff[0]), duration(o.Backoff[1])))
	}
	if o.Group != "" {
		all = append(all, client.Group(o.Group))
	}
	return all
}

// wait returns the time from now until the task is due.
func (o jobOptions) wait() time.Duration {
	if o.At > 0 {
		return max(0, time.Until(time.Unix(o.At, 0)))
	}
	return duration(o.Delay)
}
