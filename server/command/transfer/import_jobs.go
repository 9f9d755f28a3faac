package transfer

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/command/newjob"
	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/ask"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/nodeset"
)

// The client's node checks the jobs of an IMPORT, asks all nodes about their IDs (import_check.go), and takes each job to the
// node that adds it (import_add.go).

// ImportAddPart is the name of the part that ImportAtLeader runs.
const ImportAddPart = "import-add"

// importGatherWait is how long the leader waits for the followers to hand over the queues of an IMPORT.
const importGatherWait = time.Second

// importJobs gives each job an outcome, unless it returns an error.
func (c *importCall) importJobs(jobs []*importItem) error {
	for _, it := range jobs {
		if err := c.checkJob(it); err != nil {
			it.refuse(err)
		} else if it.Retry == 0 && !c.atMostOnce {
			it.outcome = dump.AtMostOnce
		}
	}
	c.holdBackFollowers(jobs)
	err := c.addJobs(undecidedItems(jobs))
	c.holdBackFollowers(jobs)
	return err
}

// addJobs is importJobs for the jobs that the client may add.
func (c *importCall) addJobs(jobs []*importItem) error {
	markExempt(c.s, jobs)
	n := c.s.Node
	switch {
	case (n.Leader.AwaitsRulesUntil() != 0 || n.Peers.AwaitsMajority()) && !c.dryRun: // the settings decide where a job is added
		postponeItems(jobs)
		return nil
	case n.Peers.Standalone():
		c.startJobs(jobs).finish()
		return nil
	}
	if err := c.checkIDs(jobs); err != nil {
		return err
	}
	var here, atLeader []*importItem
	for _, it := range undecidedItems(jobs) {
		if it.Kind.LeaderServes() || it.Tracked || n.Leader.IsList(it.name) {
			atLeader = append(atLeader, it)
		} else {
			here = append(here, it)
		}
	}
	c.startJobs(here).finish()
	return c.passToLeader(atLeader)
}

func undecidedItems(items []*importItem) []*importItem {
	return slices.DeleteFunc(slices.Clone(items), func(it *importItem) bool { return it.outcome != 0 })
}

// postponeItems makes the client send records again.
func postponeItems(items []*importItem) {
	for _, it := range items {
		it.outcome = dump.Busy
	}
}

// checkJob returns why the client could not have made a job with the ordinary commands.
func (c *importCall) checkJob(it *importItem) error {
	command := "addjob"
	switch {
	case it.Kind == jobkind.Member:
		command = "zadd"
	case it.Kind == jobkind.Element && it.Tail == "left":
		command = "lpush"
	case it.Kind == jobkind.Element:
		command = "rpush"
	}
	err := checkRight(c.s, command)
	if err == nil && it.State == dump.Dead {
		err = checkRight(c.s, "bury")
	}
	if err != nil {
		return err
	}
	return c.checkQueueAndSize(it)
}

func (c *importCall) checkQueueAndSize(it *importItem) error {
	if u := c.s.Access.User(); !u.Every() && !u.Queue(string(it.name)) {
		return fault.Reply(c.s.Access.RefuseQueue(u, "the queue", it.name))
	}
	cfg := c.s.Config.Get()
	return cmp.Or(newjob.CheckSize(it.Body, cfg), arg.CheckQueueName(it.name, cfg))
}

// passToLeader lets the leader add jobs. They are Busy if none answers.
func (c *importCall) passToLeader(jobs []*importItem) error {
	n := c.s.Node
	postponeItems(jobs)
	leader := n.Peers.View().Leader
	switch {
	case len(jobs) == 0:
		return nil
	case leader == nodeset.Self || !n.Leader.Forwards():
		c.addAsLeader(jobs)
		return nil
	}
	var lines []byte
	exempt := make([]bool, len(jobs))
	for i, it := range jobs {
		lines = append(lines, it.line...)
		exempt[i] = it.exempt
	}
	c.q.Wait = importGatherWait + 2*importCopiesWait + ask.Wait
	question := [][]byte{fanout.Pack(c.dryRun), fanout.Pack(exempt...), lines}
	answers, err := c.q.AskEach(ImportAddPart, map[string][][]byte{n.Peers.Names(nodeset.Of(leader))[0]: question})
	c.q.Wait = 0
	if len(answers) == 0 {
		return err
	}
	words, _, ok := resp.CutCommand(answers[0].Reply, nil)
	if !ok || len(words[0]) != len(jobs) || bytes.Count(words[0], []byte{byte(dump.Refused)}) != len(words)-1 {
		return fanout.ErrBadRecords
	}
	refusals := words[1:]
	for i, it := range jobs {
		it.outcome = dump.Outcome(words[0][i])
		if it.outcome == dump.Refused {
			it.err = fault.Reply(refusals[0])
			refusals = refusals[1:]
		}
	}
	return nil
}

// ImportAtLeader is the part "import-add dry-run exempt lines". It replies with a letter for each job, and a text for each refused one.
func ImportAtLeader(s *session.Session, args [][]byte) {
	jobs, err := parseImport(args[3:])
	if err != nil {
		s.Fail(err)
		return
	}
	exempt, err := fanout.Unpack[bool](args[2], len(jobs))
	if err != nil {
		s.Fail(err)
		return
	}
	c := &importCall{s: s, dryRun: fanout.IsSet(args, 1)}
	for i, it := range jobs {
		it.exempt = exempt[i]
		if it.Type != dump.Job {
			it.refuse(fanout.ErrBadRecords)
		} else if err := c.checkQueueAndSize(it); err != nil {
			it.refuse(err)
		}
	}
	c.holdBackFollowers(jobs)
	c.addAsLeader(undecidedItems(jobs))
	letters, refusals := importOutcomes(jobs)
	fanout.ReplyRecords(s, letters, refusals...)
}

// addAsLeader adds jobs if this node serves their queues. Otherwise they are Busy.
func (c *importCall) addAsLeader(jobs []*importItem) {
	l := c.s.Node.Leader
	if !l.Leads() || !c.gatherLists(jobs) || !l.Enter() {
		postponeItems(jobs)
		return
	}
	if slices.ContainsFunc(jobs, func(it *importItem) bool { return l.Deferred().Has(it.name) }) {
		l.Leave()
		postponeItems(jobs)
		return
	}
	batch := c.startJobs(jobs)
	l.Leave()
	batch.finish()
}

// gatherLists collects the queues of jobs from the followers, as before a push. It reports whether the jobs may be added.
func (c *importCall) gatherLists(jobs []*importItem) bool {
	n := c.s.Node
	seen := map[string]bool{}
	var names [][]byte
	for _, it := range jobs {
		if c.dryRun || it.Kind.IsPlain() || seen[string(it.name)] {
			continue
		}
		seen[string(it.name)] = true
		if !n.Leader.Gathered(it.name, it.Kind == jobkind.Member) {
			names = append(names, it.name)
		}
	}
	if len(names) == 0 {
		return true
	}
	round := n.Leader.Gather(names, func() {})
	return n.Waits.DeadlineIn(importGatherWait).Poll(round.Done) && !round.Failed()
}
