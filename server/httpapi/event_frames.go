package httpapi

import (
	"encoding/json"
	"net/url"
	"strings"
	"time"

	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/stats"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// frame is the data of an event of /v1/events. A "state" event has everything, a "change" event only what changed.
type frame struct {
	At      int64             `json:"at"` // clock of the broker, Unix milliseconds
	Node    *nodeFrame        `json:"node"`
	Queues  []queueFrame      `json:"queues"`            // all, or those that changed
	Gone    []string          `json:"gone,omitempty"`    // keys of queues that no longer exist
	Sampled bool              `json:"sampled,omitempty"` // this event has samples; all numbers of queues that are not in Sample are 0
	Sample  map[string]sample `json:"sample,omitempty"`  // by key of the queue; "" is the node
	Step    int               `json:"step,omitempty"`    // seconds between samples
	Samples int               `json:"samples,omitempty"` // how many samples are kept
	History map[string]series `json:"history,omitempty"` // by key of the queue; "" is the node
}

// sample has the numbers that the constants below name. Those of jobs that came, left, were done or failed count since the last sample.
type sample [9]uint32

// The parts of a sample: first those of this node, then those of the whole cluster. Clients know them by position.
const (
	ownIn = iota
	ownOut
	ownQueued
	allIn
	allOut
	allQueued
	allDone
	allFailed
	allRetrying
)

// clusterSample returns a sample without the parts of this node.
func clusterSample(f flow, queued, retrying int64) sample {
	return sample{allIn: uint32(f.in), allOut: uint32(f.out), allQueued: uint32(queued), allDone: uint32(f.done), allFailed: uint32(f.failed), allRetrying: uint32(retrying)}
}

// series is a list of samples, the newest last.
type series []sample

// push adds a sample and removes samples that are too old. Samples before the first one with a number other than 0 are
// not kept.
func (s *series) push(v sample) {
	if len(*s) == 0 && v == (sample{}) {
		return
	}
	*s = append(*s, v)
	*s = (*s)[max(0, len(*s)-samplesMax):]
}

// nodeFrame describes the node and how it sees its cluster.
type nodeFrame struct {
	ID           string         `json:"id"`
	Address      string         `json:"address"` // for clients; the host may be missing
	Zone         string         `json:"zone"`
	Version      string         `json:"version"`
	Dashboard    string         `json:"dashboard"` // yes, ro or no; see Broker.Dashboard
	Uptime       int64          `json:"uptimeSeconds"`
	NotReady     string         `json:"notReady,omitempty"` // why the node is not ready, or why no jobs can be added
	MemoryUsed   int64          `json:"memoryUsedBytes"`
	MemoryMax    int64          `json:"memoryMaxBytes"` // 0: no limit
	Jobs         map[string]int `json:"jobs"`           // by state
	In           float64        `json:"in"`             // jobs per second that came to queues
	Out          float64        `json:"out"`            // jobs per second that left queues
	Clients      int64          `json:"clients"`
	Blocked      int64          `json:"blocked"` // clients that wait for jobs
	QueueCount   int            `json:"queueCount"`
	Peers        []peerFrame    `json:"peers"`
	Unjoined     bool           `json:"unjoined"`
	Leader       string         `json:"leader"`               // its id; "" while there is none
	TooFewCopies int            `json:"jobsWithTooFewCopies"` // that this node must copy
	CopiedAgain  uint64         `json:"jobsCopiedAgain"`      // since the node started
	Expired      []expiryFrame  `json:"expired,omitempty"`    // the latest first
	Cluster      clusterFrame   `json:"cluster,omitzero"`     // all queues together

	Admission admissionFrame `json:"admission"`

	Drift  map[string][]string `json:"configDiffers,omitempty"` // the ids of the peers that differ, by directive
	Health map[string]Health   `json:"health,omitempty"`        // of the nodes that report a problem, by id

	Retrying int     `json:"retrying"` // in the cluster: the delayed jobs that have failed before
	Done     float64 `json:"done"`     // in the cluster: deliveries per second, see rateSamples
	Failed   float64 `json:"failed"`
}

// admissionFrame says how close a node is to refusing new jobs.
type admissionFrame struct {
	Refuses string `json:"refuses,omitempty"` // the cause; missing while the node accepts jobs
	Used    int64  `json:"usedBytes"`
	Limit   int64  `json:"limitBytes"` // where refusals begin; 0: no limit, or unknown
}

func newAdmissionFrame(state admission.State) admissionFrame {
	f := admissionFrame{Used: state.Used, Limit: state.Limit}
	if state.Cause != admission.None {
		f.Refuses = state.Cause.String()
	}
	return f
}

// clusterFrame has the totals of a queue, or of all. It is missing if there is no other node.
type clusterFrame struct {
	Queued    int64 `json:"queued"`
	Active    int64 `json:"active"` // jobs that consumers have
	Delayed   int64 `json:"delayed"`
	Retrying  int64 `json:"retrying"` // those of the delayed jobs that have failed before
	Dead      int64 `json:"dead"`
	Oldest    int64 `json:"oldest"`
	Consumers int64 `json:"consumers"`
	In        int64 `json:"in"`
	Out       int64 `json:"out"`
	Memory    int64 `json:"memoryBytes"`      // including all copies
	Nodes     int   `json:"nodes,omitempty"`  // that the totals include; only for all queues together
	Queues    int   `json:"queues,omitempty"` // that exist; only for all queues together

	Incomplete bool `json:"incomplete,omitempty"` // some queues are not counted; only for all queues together
}

func newClusterFrame(q *stats.Queue) clusterFrame {
	return clusterFrame{
		Queued: q.Queued, Active: q.Active, Delayed: q.Delayed, Retrying: q.Retrying, Dead: q.Dead,
		Oldest: q.Oldest, Consumers: q.Consumers, In: q.InRate, Out: q.OutRate, Memory: q.Memory,
	}
}

// peerFrame describes another node.
type peerFrame struct {
	ID         string  `json:"id"`
	Address    string  `json:"address"`
	Zone       string  `json:"zone"`  // "" if it has none
	State      string  `json:"state"` // up, silent, suspect, unlinked, leaving or failed
	RoundTrip  float64 `json:"roundTripSeconds"`
	Outbox     int     `json:"outboxBytes"`
	MemoryUsed int64   `json:"memoryUsedBytes"` // 0: unknown
	MemoryMax  int64   `json:"memoryMaxBytes"`

	Admission admissionFrame `json:"admission"`
}

// queueFrame describes a queue. It has no age, because that would change with every event.
type queueFrame struct {
	Key       string       `json:"key"`  // the name as used in paths
	Name      string       `json:"name"` // the name as shown to people
	Live      bool         `json:"live"` // false: commands do not know the queue here, but it has jobs, maybe at other nodes
	Queued    int          `json:"queued"`
	Active    int          `json:"active"`
	Delayed   int          `json:"delayed"`
	Retrying  int          `json:"retrying"` // those of the delayed jobs that have failed before
	Dead      int          `json:"dead"`
	Oldest    int64        `json:"oldest"`    // creation of the oldest queued job, Unix milliseconds; 0: there is none
	Consumers int          `json:"consumers"` // consumers that wait for jobs
	Memory    int64        `json:"memoryBytes"`
	Pause     string       `json:"pause"`
	In        float64      `json:"in"` // jobs per second
	Out       float64      `json:"out"`
	WaitsFor  string       `json:"waitsFor,omitempty"` // in the cluster; missing if nothing holds the queued jobs back
	Cluster   clusterFrame `json:"cluster,omitzero"`

	Done         float64 `json:"done"` // in the cluster: deliveries per second, see rateSamples
	Failed       float64 `json:"failed"`
	FailingSince int64   `json:"failingSince,omitempty"` // since when most of them fail, Unix milliseconds
	Sorted       bool    `json:"sorted,omitempty"`       // it is a sorted set
}

func newNodeFrame(f *Stats) nodeFrame {
	n := nodeFrame{
		ID: f.ID, Address: f.Address, Zone: f.Zone, Version: f.Version, Uptime: int64(f.Uptime.Seconds()), MemoryUsed: f.MemoryUsed, MemoryMax: f.MemoryMax,
		Jobs: map[string]int{}, Clients: f.Connected, Blocked: f.Blocked, QueueCount: f.QueueCount, Peers: newPeerFrames(f.Peers),
		TooFewCopies: f.LostCopies.TooFew, CopiedAgain: f.LostCopies.Repaired, Leader: f.Leader, Admission: newAdmissionFrame(f.Admission),
	}
	for k, state := range states {
		n.Jobs[state] = f.Jobs.Jobs[k]
	}
	n.Unjoined = f.Unjoined
	n.Health = map[string]Health{}
	if f.Health.Name != "" {
		n.Health[f.ID] = f.Health
	}
	n.Drift = map[string][]string{}
	for directive, peers := range f.Drift {
		if len(peers) > 0 {
			n.Drift[directive] = peers
		}
	}
	return n
}

func newPeerFrames(peers []Peer) []peerFrame {
	list := make([]peerFrame, 0, len(peers))
	for _, p := range peers {
		f := peerFrame{ID: p.ID, Address: p.Address, Zone: p.Zone, State: p.state()}
		if p.State.Linked && !p.Failed { // otherwise these numbers are old
			f.RoundTrip = p.State.RTT.Seconds()
			f.Outbox = p.State.Outbox
			f.MemoryUsed = p.State.MemoryUsed
			f.MemoryMax = p.State.MemoryMax
			f.Admission = newAdmissionFrame(p.Admission)
		}
		list = append(list, f)
	}
	return list
}

// state returns the state of a peer as one word.
func (p *Peer) state() string {
	switch {
	case p.Failed:
		return "failed"
	case p.State.Suspect:
		return "suspect"
	case p.State.Linked && p.State.Stale:
		return "silent"
	case p.Leaving:
		return "leaving"
	case !p.State.Linked:
		return "unlinked"
	}
	return "up"
}

// set copies the numbers of this node from q, except the rates.
func (f *queueFrame) set(q *model.QueueStat) {
	jobs := &q.Counts.Jobs
	f.Live = q.Live
	f.Queued = jobs[model.ClassQueued]
	f.Active = jobs[model.ClassActive]
	f.Delayed = jobs[model.ClassDelayed]
	f.Dead = jobs[model.ClassDead]
	f.Oldest = int64(q.Oldest / unit.Nanos(time.Millisecond))
	f.Consumers = q.Blocked
	f.Pause = q.Pause.String()
	f.Retrying = q.Retrying
	f.Memory = q.Memory
}

// setWaitsFor notes why the jobs of a queue wait. total has its totals, or is nil if there is no other node.
func (f *queueFrame) setWaitsFor(q *model.QueueStat, total *stats.Queue) {
	f.WaitsFor = q.Obstacle.String()
	if total != nil {
		f.WaitsFor = total.WaitsFor()
	}
	if f.WaitsFor == "none" {
		f.WaitsFor = ""
	}
}

// escapeQueue returns the name of a queue as one segment of a path.
func escapeQueue(name string) string { return strings.ReplaceAll(url.QueryEscape(name), "+", "%20") }

// encodeEvent returns an event in the format of server-sent events.
func encodeEvent(name string, f *frame) []byte {
	b, err := json.Marshal(f)
	if err != nil {
		panic(err) // impossible: a frame has only numbers and texts
	}
	return append(append([]byte("event: "+name+"\ndata: "), b...), "\n\n"...)
}
