package sim

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// An export or a count that does not call itself incomplete has each job that any node has confirmed before. Here nothing consumes
// jobs and no disk loses one, so these checks have no exemptions. Producers and readers use all nodes that run, on both sides of a partition.

const (
	exportCheck   = "whole export"   // a successful export has all confirmed jobs, also in a partition and while nodes join, die or are replaced
	lengthCheck   = "whole count"    // a successful QLEN counts all those jobs
	needlessCheck = "needless error" // cluster commands succeed in a rolling restart, and after the takeover from a node that has no only copy

	answerEpisodes = 3
	usualQueue     = "usual"  // its jobs have the default copies
	scarceQueue    = "scarce" // its producers ask for fewer
)

// answers has one cluster of these checks.
type answers struct {
	*operator
	confirmed map[string][]string // ids by queue
}

func (s *sim) checkAnswers() {
	r := rand.New(rand.NewPCG(s.o.Seed, 107))
	for range answerEpisodes {
		s.runEpisode(r, drawFrom(r, episodes))
	}
}

func (s *sim) runEpisode(r *rand.Rand, e episode) {
	t := answers{&operator{side: newSide(s.o, r, drawFrom(r, e.nodes)), counter: s, draws: r}, map[string][]string{}}
	defer t.reportTo(s)
	t.chooseRule(r.IntN(2) == 0)
	t.net.hasRosters = true
	t.profile.logs = defaultLogs
	t.note("%d nodes; majority rule: %s", t.o.Nodes, ruleNames[t.rule])
	t.startNodes()
	t.spreadMembership()
	t.members = slices.Clone(t.procs)
	t.advance(firstRound)
	t.addEverywhere()
	t.advance(t.now + second)
	e.run(t)
}

// add sends an ADDJOB, and does not wait for its reply.
func (t answers) add(p *proc, queue, options string) {
	t.begin(p, "ADDJOB "+queue+" job 3000 "+lasting+" "+options, func(id string) {
		t.note("node %d confirms %s in %s", p.num, id, queue)
		t.confirmed[queue] = append(t.confirmed[queue], id)
	})
}

func (t answers) addEverywhere() {
	for _, p := range t.members {
		if p.runs() {
			t.add(p, usualQueue, "")
		}
	}
}

// observe adds jobs and checks answers for some time.
func (t answers) observe(ms unit.Millis) {
	for until := t.now + ms; t.now < until; {
		t.addEverywhere()
		t.checkLength(t.drawRunning(), usualQueue)
		t.checkLength(t.drawRunning(), scarceQueue)
		t.checkExport(t.drawRunning())
		t.advance(t.now + unit.Millis(t.draws.Int64N(drawFrom(t.draws, []int64{200, 2 * second}))))
	}
}

func (t answers) ask(p *proc, command string) *question { return t.await(t.begin(p, command, nil)) }

// checkLength allows a count that is too high, because both sides of a partition queue a job.
func (t answers) checkLength(p *proc, queue string) {
	confirmed := len(t.confirmed[queue])
	q := t.ask(p, "QLEN "+queue)
	if length, err := strconv.Atoi(q.answer); err == nil {
		t.require(lengthCheck, length >= confirmed, "%v, but %d jobs were confirmed", q, confirmed)
	}
}

// checkExport reports whether the export has succeeded.
func (t answers) checkExport(p *proc) bool {
	missing := slices.Concat(t.confirmed[usualQueue], t.confirmed[scarceQueue])
	for cursor := "0"; ; {
		q := t.ask(p, "EXPORT JOBS "+cursor)
		if q.complaint() != "" || strings.Contains(q.answer, "incomplete: ") {
			return false
		}
		missing = slices.DeleteFunc(missing, func(id string) bool { return strings.Contains(q.answer, id) })
		cursor, _, _ = strings.Cut(strings.TrimPrefix(q.answer, "["), " ")
		if cursor == "0" {
			t.require(exportCheck, len(missing) == 0, "an export at node %d lacks %v", p.num, missing)
			return true
		}
	}
}

// demandAnswers checks for some time that commands for the whole cluster succeed at some nodes.
func (t answers) demandAnswers(nodes []*proc, ms unit.Millis) {
	const unknown = "D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1"
	commands := []string{"QLEN " + usualQueue, "KICK " + usualQueue, "PAUSE " + usualQueue + " NONE", "QPURGE other", "DELJOB " + unknown}
	for until := t.now + ms; t.now < until; t.advance(t.now + unit.Millis(t.draws.Int64N(300))) {
		q := t.ask(drawFrom(t.draws, nodes), drawFrom(t.draws, commands))
		t.require(needlessCheck, q.complaint() == "", "%v", q)
		t.checkLength(drawFrom(t.draws, nodes), usualQueue)
	}
	t.require(needlessCheck, t.checkExport(drawFrom(t.draws, nodes)), "an export fails")
}
