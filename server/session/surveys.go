package session

import (
	"slices"

	"github.com/disqo/disqo/server/node"
)

// A command that reads a queue which is no list becomes a request, and waits for a node.Survey. Then it runs as usual, and
// takes the queue's length and jobs from there.

const errSurveyFailed Fault = "TRYAGAIN a node has not said in time which jobs of this queue it has; CLUSTER NODES shows the state of the cluster"

// Lengths is Command.Reads for a command whose arguments are queues.
func Lengths(args [][]byte) []node.Read {
	reads := make([]node.Read, len(args)-1)
	for i, name := range args[1:] {
		reads[i].Queue = string(name)
	}
	return reads
}

// ListLen returns the length of a queue that the current command reads.
func (s *Session) ListLen(name []byte) int {
	if sv := s.requests.survey; sv.Covers(s.Node, name) {
		return sv.Len(s.Node, name)
	}
	return s.Node.QueueLen(name)
}

// Surveyed returns the result of the one read of the current command. It is nil if this node has all jobs of the queue.
func (s *Session) Surveyed(reads func(args [][]byte) []node.Read, args [][]byte) *node.ReadResult {
	if sv := s.requests.survey; sv.Covers(s.Node, args[1]) {
		return sv.Found(reads(args)[0])
	}
	return nil
}

// beginSurvey begins the survey of a request.
func (s *Session) beginSurvey(r *request, reads []node.Read) {
	r.survey = s.Node.Survey(node.SurveyOptions{Reads: reads, Limit: s.ReplyLimit(), Patience: s.leaderWait(), Wake: s.wake})
}

// needsOfRequest is needsOf for a request.
func (s *Session) needsOfRequest(r *request) needs {
	return s.needsOf(r.route, r.cmd, fullNamesIn(s.database, r.cmd, s.wordsOf(r), s.Config.Get()), r.tx)
}

// surveyAhead begins the survey of the last request at once, if that and all earlier ones only read lengths. So a pipeline of
// such reads takes one round trip.
func (s *Session) surveyAhead() {
	line := s.requests.line
	r := line[len(line)-1]
	afterReads := len(line) == 1 || line[len(line)-2].ahead
	runsHere := r.route == asksNodes || r.route == needsLeader && s.Node.Leads()
	if !afterReads || !runsHere || r.cmd.Reads == nil || r.cmd.isWatch {
		return
	}
	w := s.needsOfRequest(r)
	if len(w.queues) == 0 && !slices.ContainsFunc(w.reads, func(read node.Read) bool { return read.Kind != node.ReadLength }) {
		s.beginSurvey(r, w.reads)
		r.ahead = true
	}
}

// runWhenSurveyed goes on with the survey of the first request, and runs the request when that is done. It returns false if the
// request must wait.
func (s *Session) runWhenSurveyed(r *request) bool {
	if r.survey == nil {
		reads := s.needsOfRequest(r).reads
		if len(reads) == 0 {
			s.runRequest(r)
			return true
		}
		s.beginSurvey(r, reads)
	}
	switch r.survey.Advance() {
	case node.SurveyWaits:
		s.requests.until = r.survey.Due()
		return false
	case node.SurveyDone:
		r.survey.BeginCommand()
		s.runRequest(r)
	case node.SurveyMisplaced:
		s.leaveToLeader(r)
	case node.SurveyFailed:
		s.failRequest(string(errSurveyFailed))
	}
	return true
}

// leaveToLeader lets a request begin again at the leader. So do the surveys of later ones, which must not show an earlier state.
func (s *Session) leaveToLeader(r *request) {
	r.route, r.round, r.counted = needsLeader, nil, false
	for _, later := range s.requests.line[s.requests.sent:] {
		later.survey, later.ahead = nil, false
	}
}

// surveyBytes returns the memory of the results that the first request has collected.
func (s *Session) surveyBytes() int {
	if line := s.requests.line; len(line) > 0 && line[0].survey != nil {
		return line[0].survey.Memory()
	}
	return 0
}
