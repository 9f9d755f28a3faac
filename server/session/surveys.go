package session

import (
	"slices"

	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/node/survey"
	"github.com/disqo/disqo/server/route"
)

// A command that reads a queue which is no list becomes a request, and waits for a survey.Survey. Then it runs as usual, and
// takes the queue's length and jobs from there.

const errSurveyFailed fault.Reply = "TRYAGAIN a node has not said in time which jobs of this queue it has; CLUSTER NODES shows the state of the cluster"

// ListLen returns the length of a queue that the current command reads.
func (s *Session) ListLen(name []byte) int {
	if sv := s.requests.survey; s.Node.Surveys.Covers(sv, name) {
		return s.Node.Surveys.Len(sv, name)
	}
	return s.Node.Shards.QueueLen(name)
}

// Surveyed returns the result of the one read of the current command. It is nil if this node has all jobs of the queue.
func (s *Session) Surveyed(reads func(args [][]byte) []survey.Read, args [][]byte) *survey.ReadResult {
	if sv := s.requests.survey; s.Node.Surveys.Covers(sv, args[1]) {
		return sv.Found(reads(args)[0])
	}
	return nil
}

// beginSurvey begins the survey of a request.
func (s *Session) beginSurvey(r *request, reads []survey.Read) {
	r.survey = s.Node.Surveys.Begin(survey.Options{Reads: reads, Limit: s.ReplyLimit(), Patience: s.leaderWait(), Wake: s.wake})
}

// needsOfRequest is needsOf for a request.
func (s *Session) needsOfRequest(r *request) route.Needs {
	return s.needsOf(r.route, r.cmd, fullNamesIn(s.database, r.cmd, s.wordsOf(r), s.Config.Get()), r.tx)
}

// surveyAhead begins the survey of the last request at once, if that and all earlier ones only read lengths. So a pipeline of
// such reads takes one round trip.
func (s *Session) surveyAhead() {
	line := s.requests.line
	r := line[len(line)-1]
	afterReads := len(line) == 1 || line[len(line)-2].ahead
	runsHere := r.route == route.AsksNodes || r.route == route.NeedsLeader && s.Node.Leader.Leads()
	if !afterReads || !runsHere || r.cmd.Reads == nil || r.cmd.IsWatch {
		return
	}
	w := s.needsOfRequest(r)
	if len(w.Queues) == 0 && !slices.ContainsFunc(w.Reads, func(read survey.Read) bool { return read.Kind != survey.ReadLength }) {
		s.beginSurvey(r, w.Reads)
		r.ahead = true
	}
}

// runWhenSurveyed goes on with the survey of the first request, and runs the request when that is done. It returns false if the
// request must wait.
func (s *Session) runWhenSurveyed(r *request) bool {
	if r.survey == nil {
		reads := s.needsOfRequest(r).Reads
		if len(reads) == 0 {
			s.runRequest(r)
			return true
		}
		s.beginSurvey(r, reads)
	}
	switch r.survey.Advance() {
	case survey.Waits:
		s.requests.until = r.survey.Due()
		return false
	case survey.Done:
		r.survey.BeginCommand()
		s.runRequest(r)
	case survey.Elsewhere:
		s.leaveToLeader(r)
	case survey.Failed:
		s.failRequest(string(errSurveyFailed))
	}
	return true
}

// leaveToLeader lets a request begin again at the leader. So do the surveys of later ones, which must not show an earlier state.
func (s *Session) leaveToLeader(r *request) {
	r.route, r.round = route.NeedsLeader, nil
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
