package top

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/server/resp"
)

const (
	queuesMax = 1000              // most queues in a sample, because each costs the broker some microseconds
	scanPage  = 1000              // COUNT of a QSCAN
	scansMax  = 20                // most QSCANs in a sample; each looks at ten positions for each name
	scanTime  = sampleTimeout / 3 // no further QSCAN follows after it, because each may wait for a frozen node
	statBatch = 100               // QSTATs in one pipeline; more replies could exceed the broker's output buffer limit
)

// sample is what a broker answered at one time.
type sample struct {
	at     time.Time
	info   map[string]string // fields of INFO
	nodes  []node            // this node is the first
	queues []queue           // not sorted
	more   bool              // the broker has more queues

	cluster bool     // the queues are those of all nodes
	silent  []string // ids of the nodes that did not answer
	refused bool     // the node is unhealthy, and has refused a question about its queues
}

// queue has the fields of QSTAT FULL or CLUSTER. in and out count the jobs since the queue was created.
type queue struct {
	name                       string
	length, in, out            int64
	active, delayed, dead, age int64 // age is that of the oldest queued job, in seconds
	bytes                      int64 // of memory
	pause                      string
	hasSettings                bool
	waitsFor                   string // what holds the queued jobs back; "": none
	inPerSec, outPerSec        int64  // only of QSTAT CLUSTER

	retrying                 int64 // those of the delayed jobs that have failed before
	done, failed             int64 // deliveries since the queue was created
	donePerSec, failedPerSec int64 // only of QSTAT CLUSTER
	failingSince             int64 // since when most deliveries fail, in Unix milliseconds; 0: they do not
}

var errShape = errors.New("a reply has not the form that was expected: is it a disqo?")

// takeSample asks the broker for a sample. While the broker loads its log, the sample has only INFO.
func takeSample(ctx context.Context, c *client.Conn, nodeOnly bool) (*sample, error) {
	replies, err := c.Ask(ctx, []string{"INFO"})
	if err != nil {
		return nil, err
	}
	text, ok := replies[0].(string)
	if !ok {
		return nil, errShape
	}
	s := &sample{at: time.Now(), info: parseInfo(text)}
	if s.info["loading"] == "1" {
		return s, nil
	}
	if replies, err = c.Ask(ctx, []string{"CLUSTER", "NODES"}); err != nil {
		return nil, err
	}
	if text, ok = replies[0].(string); !ok {
		return nil, errShape
	}
	s.nodes = parseNodes(text, s.info)
	s.cluster = len(s.nodes) > 1 && !nodeOnly
	err = s.readQueues(ctx, c)
	if reply, ok := errors.AsType[resp.ErrorReply](err); ok && strings.HasPrefix(string(reply), "LEAVING ") {
		return &sample{at: s.at, info: s.info, nodes: s.nodes, refused: true}, nil
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// readQueues adds the queues to the sample.
func (s *sample) readQueues(ctx context.Context, c *client.Conn) error {
	names, err := s.scan(ctx, c)
	if err != nil {
		return err
	}
	if s.more || s.seesAllJobs() {
		if names, err = s.preferUrgent(ctx, c, names); err != nil {
			return err
		}
	}
	s.at = time.Now()
	for batch := range slices.Chunk(names, statBatch) {
		if err := s.stat(ctx, c, batch); err != nil {
			return err
		}
	}
	return nil
}

// scan returns the names of the queues without duplicates.
func (s *sample) scan(ctx context.Context, c *client.Conn) (names []string, err error) {
	seen := make(map[string]bool)
	cursor := "0"
	began := time.Now()
	for range scansMax {
		page, err := s.page(ctx, c, []string{"QSCAN", cursor, "COUNT", strconv.Itoa(scanPage)})
		if err != nil {
			return nil, err
		}
		if len(page) != 2 {
			return nil, errShape
		}
		cursor, _ = page[0].(string)
		list, _ := page[1].([]any)
		for _, v := range list {
			if name, ok := v.(string); ok && !seen[name] && len(names) < queuesMax {
				seen[name] = true
				names = append(names, name)
			} else if !seen[name] {
				s.more = true
			}
		}
		if cursor == "0" || s.more || len(names) == queuesMax || len(s.silent) > 0 && time.Since(began) > scanTime {
			break
		}
	}
	s.more = s.more || cursor != "0"
	return names, nil
}

// preferUrgent returns up to queuesMax names: those of the queues that need attention, and then the scanned ones. A scan
// also misses a queue whose jobs have all been backing off for some minutes.
func (s *sample) preferUrgent(ctx context.Context, c *client.Conn, scanned []string) (names []string, err error) {
	var replies []any
	if s.seesAllJobs() {
		replies, err = c.Ask(ctx, []string{"QSCAN", "URGENT", "CLUSTER"})
	} else {
		replies, err = s.askNode(ctx, c, []string{"QSCAN", "URGENT"})
	}
	if err != nil {
		return nil, err
	}
	page, _ := replies[0].([]any)
	if len(page) != 2 {
		return nil, errShape
	}
	list, _ := page[1].([]any)
	urgent := make(map[string]bool, len(list))
	for _, v := range list {
		if name, ok := v.(string); ok {
			names = append(names, name)
			urgent[name] = true
		}
	}
	names = append(names, slices.DeleteFunc(scanned, func(name string) bool { return urgent[name] })...)
	s.more = s.more || len(names) > queuesMax
	return names[:min(len(names), queuesMax)], nil
}

// page returns the reply to a QSCAN: the next cursor and the names.
func (s *sample) page(ctx context.Context, c *client.Conn, qscan []string) ([]any, error) {
	if s.cluster {
		return s.clusterPage(ctx, c, qscan)
	}
	replies, err := s.askNode(ctx, c, qscan)
	if err != nil {
		return nil, err
	}
	page, _ := replies[0].([]any)
	return page, nil
}

// stat adds the queues with these names to the sample. It skips queues that no longer exist.
func (s *sample) stat(ctx context.Context, c *client.Conn, names []string) error {
	commands := make([][]string, len(names))
	for i, name := range names {
		commands[i] = []string{"QSTAT", name, "FULL"}
	}
	replies, err := s.askNode(ctx, c, commands...)
	if err != nil {
		return err
	}
	if s.cluster {
		return s.statCluster(ctx, c, names, replies)
	}
	return s.statNode(ctx, c, names, replies)
}

// parseQueue reads a reply of QSTAT. Missing fields are 0.
func parseQueue(name string, list []any) queue {
	m := make(map[string]any, len(list)/2)
	for pair := range slices.Chunk(list, 2) {
		if key, ok := pair[0].(string); ok && len(pair) == 2 {
			m[key] = pair[1]
		}
	}
	number := func(key string) int64 { n, _ := m[key].(int64); return n }
	pause, _ := m["pause"].(string)
	waitsFor, hasSettings := m["waits-for"].(string)
	if waitsFor == "none" {
		waitsFor = ""
	}
	q := queue{
		name: name, length: number("len"), in: number("jobs-in"), out: number("jobs-out"), hasSettings: hasSettings, waitsFor: waitsFor,
		active: number("active"), delayed: number("delayed"), dead: number("dead"), age: number("oldest-age"),
		inPerSec: number("in-rate"), outPerSec: number("out-rate"), bytes: number("memory-bytes"),
		retrying: number("retrying"), done: number("done"), failed: number("failed"),
		donePerSec: number("done-rate"), failedPerSec: number("failed-rate"), failingSince: number("failing-since"),
	}
	q.setPause(cmp.Or(pause, "none"))
	return q
}

// setPause sets in which directions a queue is paused at this node. QSTAT names a pause as the obstacle only if the queue has settings.
func (q *queue) setPause(pause string) {
	q.pause = pause
	if stopped := pause == "out" || pause == "all"; stopped && q.length > 0 {
		q.waitsFor = cmp.Or(q.waitsFor, "pause")
	}
}

// parseInfo returns the fields of INFO.
func parseInfo(text string) map[string]string {
	info := make(map[string]string)
	for line := range strings.SplitSeq(text, "\r\n") {
		if key, value, ok := strings.Cut(line, ":"); ok {
			info[key] = value
		}
	}
	return info
}

// number returns a field of INFO, or 0 if it is missing.
func (s *sample) number(key string) int64 {
	n, _ := strconv.ParseInt(s.info[key], 10, 64)
	return n
}
