//go:build integration

package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The queues of a randomState.
var (
	plainQueues = []string{"mail", "bin\xff\x00\n", `"zürich" \*`}
	jobQueues   = append([]string{"limited", "ordered"}, plainQueues...)
	listQueues  = []string{"left", "right", "both\xfe", "db3:list"}
	setQueues   = []string{"set", "db3:set"}
	allQueues   = slices.Concat(jobQueues, listQueues, setQueues, []string{"tube", "empty"})
)

// randomState fills a cluster by random commands. All times are hours long, so no timer changes the state.
type randomState struct {
	t     *testing.T
	rng   *rand.Rand
	nodes []*servertest.Client // the first one gets the settings and schedules, and so it has them at once
	tube  *servertest.Client   // speaks beanstalkd's protocol
	jobs  []string             // the IDs that ADDJOB has returned
	keys  map[string][2]string // by ID: the queue and the key of a job with UNIQUE and FOR
}

func newRandomState(t *testing.T, seed uint64, nodes []*servertest.Server) *randomState {
	s := &randomState{t: t, rng: rand.New(rand.NewPCG(seed, 0)), keys: map[string][2]string{}}
	for _, n := range nodes {
		s.nodes = append(s.nodes, n.Dial(t))
	}
	s.tube = servertest.Dial(t, nodes[0].Broker.BeanstalkAddr().String())
	s.askTube("use tube\r\n", "USING")
	ask(t, s.nodes[0], "QSET", "limited", "ACTIVE", "1000")
	ask(t, s.nodes[0], "QSET", "ordered", "ORDERED")
	for _, c := range s.nodes {
		servertest.Until(t, "the node has the settings", servertest.Timeout, func() bool { return c.Do("QGET") == s.nodes[0].Do("QGET") })
	}
	steps := []func(*servertest.Client){s.addJob, s.addJob, s.addJob, s.work, s.work, s.changeList, s.changeList, s.changeSet, s.put, s.declare}
	for range 400 {
		steps[s.rng.IntN(len(steps))](s.nodes[s.rng.IntN(len(s.nodes))])
	}
	for range 3 {
		ask(t, s.nodes[0], "PAUSE", s.oneOf(allQueues...), s.oneOf("in", "out", "all"))
	}
	s.awaitPops()
	return s
}

// awaitPops waits until the popped elements are gone. Each is leased until its node has sent the reply and told the leader.
func (s *randomState) awaitPops() {
	for _, list := range listQueues {
		servertest.Until(s.t, "no element is leased", servertest.Timeout, func() bool {
			page := ask(s.t, s.nodes[0], "JSCAN", "0", "BUSYLOOP", "QUEUE", list, "STATE", "active", "CLUSTER").([]any)
			return len(page[1].([]any)) == 0
		})
	}
}

// ask returns the decoded reply to a command, which must not be an error.
func ask(t *testing.T, c *servertest.Client, words ...string) any {
	t.Helper()
	raw := c.Do(words...)
	require.False(t, strings.HasPrefix(raw, "-"), "%.200q: %s", words, raw)
	return servertest.Decode(t, raw)
}

func (s *randomState) askTube(request, want string) {
	s.tube.Send(request)
	require.NoError(s.t, s.tube.Conn.SetReadDeadline(time.Now().Add(servertest.Timeout)))
	var status, argument string
	_, err := fmt.Fscanln(s.tube.Conn, &status, &argument)
	require.NoError(s.t, err)
	require.Equal(s.t, want, status)
}

func (s *randomState) oneOf(words ...string) string { return words[s.rng.IntN(len(words))] }
func (s *randomState) number(low, high int) string  { return strconv.Itoa(low + s.rng.IntN(high-low+1)) }
func (s *randomState) hours() string                { return s.number(3600, 20000) }

// text returns bytes that are awkward in JSON.
func (s *randomState) text() string {
	return s.oneOf("plain", `{"a":"\n"}`, "two\r\nlines", "\xff\x00\xc3", "\ufeff\u2028😀", "<&>\x7f\x01") + s.number(0, 1<<30)
}

// someOf returns the words of about a third of the options.
func (s *randomState) someOf(options [][]string) (words []string) {
	for _, option := range options {
		if s.rng.IntN(3) == 0 {
			words = append(words, option...)
		}
	}
	return words
}

func (s *randomState) addJob(c *servertest.Client) {
	queue := s.oneOf(jobQueues...)
	key := s.text()
	options := s.someOf([][]string{
		{"TTL", s.number(50000, 900000)}, {"MAXTRIES", s.number(1, 3)}, {"BACKOFF", s.hours(), "20000"}, {"KEEP", s.hours()},
		{"REPLICATE", "1"}, {"GROUP", s.oneOf("ann", "b\xffb", "cy")}, {"UNIQUE", key, "FOR", s.hours()},
	})
	if queue != "ordered" {
		options = append(options, s.someOf([][]string{{"DELAY", s.hours()}, {"PRIORITY", s.oneOf("0", "7", "4294967295")}})...)
	}
	body := s.oneOf("", s.text(), s.text(), strings.Repeat(s.text(), 1<<s.rng.IntN(14)))
	id := c.Job(queue, body, append(options, "RETRY", s.hours())...)
	s.jobs = append(s.jobs, id)
	if slices.Contains(options, "UNIQUE") {
		s.keys[id] = [2]string{queue, key}
	}
}

// work takes a job, and does one of the things that workers and operators do.
func (s *randomState) work(c *servertest.Client) {
	queue := s.oneOf(jobQueues...)
	id := s.take(c, queue)
	if id == "" {
		return
	}
	scripts := [][][]string{
		{{"WORKING", id}},
		{{"ACKJOB", id}},
		{{"ACKJOB", id, "RESULT", s.oneOf("", s.text())}},
		{{"ACKJOB", id, "FAILED", s.text()}},
		{{"NACK", id, "DELAY", "0", "REASON", s.text()}}, // a back-off would end during the test
		{append([]string{"NACK", id, "DELAY", "0"}, s.someOf([][]string{{"YIELD"}, {"BODY", s.text()}})...)},
		{append([]string{"NACK", id, "DELAY", s.hours()}, s.someOf([][]string{{"YIELD"}, {"BODY", s.text()}})...)},
		{{"BURY", id, "REASON", strings.Repeat(s.text(), 100)}},
		{{"BURY", id}, {"KICKJOB", id}},
	}
	if queue != "ordered" {
		scripts = append(scripts, [][]string{{"NACK", id, "FREE"}, {"PROMOTE", id, "PRIORITY", s.number(0, 2000)}})
	}
	for _, command := range scripts[s.rng.IntN(len(scripts))] {
		ask(s.t, c, command...)
	}
}

func (s *randomState) changeList(c *servertest.Client) {
	list := s.oneOf(listQueues[2:]...)
	value := s.text()
	scripts := [][][]string{
		{{"LPUSH", "left", value, s.text()}},
		{{"RPUSH", "right", value, value}},
		{{s.oneOf("LPUSH", "RPUSH"), list, value}},
		{{s.oneOf("LPOP", "RPOP"), list}},
		{{"LMOVE", s.oneOf(listQueues...), list, s.oneOf("LEFT", "RIGHT"), s.oneOf("LEFT", "RIGHT")}},
		{{"RPUSH", list, value}, {"LINSERT", list, "BEFORE", value, s.text()}},
		{{"LPUSH", list, value}, {"LSET", list, "-1", s.text()}},
	}
	for _, command := range scripts[s.rng.IntN(len(scripts))] {
		ask(s.t, c, command...)
	}
}

func (s *randomState) changeSet(c *servertest.Client) {
	score := s.oneOf("0", "1", "inf", "-inf", fmt.Sprint(s.rng.NormFloat64()*1e9))
	ask(s.t, c, "ZADD", s.oneOf(setQueues...), score, s.oneOf("", "again", s.text(), s.text()))
}

func (s *randomState) put(*servertest.Client) {
	body := s.text()
	s.askTube(fmt.Sprintf("put %s %s %s %d\r\n%s\r\n", s.number(0, 2), s.oneOf("0", "0", s.hours()), s.hours(), len(body), body), "INSERTED")
}

func (s *randomState) declare(*servertest.Client) {
	name := "name:" + s.number(0, 5)
	commands := [][]string{
		{"QSET", name + "*", "MAXTRIES", s.number(1, 9), "RATE", s.number(1, 99), "60"},
		{"QUNSET", name + "*"},
		{"SCHEDULE", name, "@every " + s.hours() + "s", s.oneOf(plainQueues...), s.text(), "0", "PRIORITY", s.number(0, 9)},
	}
	ask(s.t, s.nodes[0], commands[s.rng.IntN(len(commands))]...)
}

// view returns what ordinary commands show of the state. It also covers what an export would forget to write.
func (s *randomState) view(c *servertest.Client) map[string]any {
	view := map[string]any{"settings": ask(s.t, c, "QGET")}
	for _, schedule := range ask(s.t, c, "SCHEDULES").([]any) {
		fields := fieldsExcept(schedule, "next")
		view[fmt.Sprint("schedule ", fields["name"])] = fields
	}
	for _, queue := range allQueues {
		view["pause "+queue] = ask(s.t, c, "PAUSE", queue, "STATE")
	}
	for _, list := range listQueues {
		view["list "+list] = ask(s.t, c, "LRANGE", list, "0", "-1")
	}
	for _, set := range setQueues {
		view["set "+set] = ask(s.t, c, "ZRANGE", set, "0", "-1", "WITHSCORES")
	}
	for _, queue := range slices.Concat(listQueues, setQueues, []string{"tube"}) {
		view["order "+queue] = ask(s.t, c, "QPEEK", queue, "1000")
	}
	for _, id := range s.jobs {
		view[id] = lastingFields(ask(s.t, c, "SHOW", id, "FULL", "CLUSTER"))
	}
	return view
}

// drain finishes the jobs of the queues that promise an order, and returns their IDs by queue and group.
func (s *randomState) drain(c *servertest.Client) map[string]any {
	queues := append([]string{"ordered", "tube"}, listQueues...)
	for _, queue := range queues {
		ask(s.t, c, "PAUSE", queue, "NONE")
	}
	groups := map[string]any{}
	for _, id := range s.jobs {
		job := fieldsExcept(ask(s.t, c, "SHOW", id, "FULL", "CLUSTER"))
		groups[id] = job["group"]
		if job["state"] == "active" { // as an import does
			ask(s.t, c, "ENQUEUE", id)
		}
	}
	order := map[string]any{}
	for _, queue := range queues {
		for id := s.take(c, queue); id != ""; id = s.take(c, queue) {
			key := fmt.Sprint("deliveries of ", queue, " ", groups[id])
			earlier, _ := order[key].([]string)
			order[key] = append(earlier, id)
			ask(s.t, c, "ACKJOB", id)
		}
	}
	return order
}

// take leases the next job of a queue, and returns its ID, or "" if there is none.
func (s *randomState) take(c *servertest.Client, queue string) string {
	jobs, _ := ask(s.t, c, "GETJOB", "NOHANG", "FROM", queue).([]any)
	if len(jobs) == 0 {
		return ""
	}
	return jobs[0].([]any)[1].(string)
}

// lastingFields returns the fields of SHOW that an import keeps, or nil for a job that is gone.
func lastingFields(shown any) map[string]any {
	job := fieldsExcept(shown, "ttl", "repl", "node", "nodes-delivered", "nodes-confirmed", "next-requeue-within", "next-awake-within",
		"worker-name", "worker-addr", "delivered-at")
	switch job["state"] {
	case nil, "acked":
		return nil
	case "active":
		job["state"] = "queued"
	}
	// Each node converts these times from its own clock, so they can differ by a millisecond.
	for name := range job {
		if strings.HasSuffix(name, "-at") {
			job[name] = "set"
		}
	}
	return job
}

// fieldsExcept turns a reply of names and values into a map.
func fieldsExcept(reply any, except ...string) map[string]any {
	pairs, _ := reply.([]any)
	fields := map[string]any{}
	for pair := range slices.Chunk(pairs, 2) {
		fields[pair[0].(string)] = pair[1]
	}
	maps.DeleteFunc(fields, func(name string, _ any) bool { return slices.Contains(except, name) })
	return fields
}
