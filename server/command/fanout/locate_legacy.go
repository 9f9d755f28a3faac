package fanout

import (
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/jobid"
)

// Version 0.4 locates jobs with a part of its own. This file is needed only during a rolling upgrade.

// SightJobs is the part "sight-jobs ids".
func SightJobs(s *session.Session, args [][]byte) {
	ids, err := Unpack[jobid.ID](args[1], 0)
	if err != nil {
		s.Fail(err)
		return
	}
	q := s.BeginLocalFanOut()
	found, reasons := statusesIn(q, ids, q.Find(ids)[0])
	ReplyRecords(s, found, reasons...)
}

// askOutdated sends that part to the nodes in args, and notes what they know about the jobs.
func askOutdated(q *session.FanOut, jobs []*Job, args map[string][][]byte) error {
	answers, err := q.AskEach("sight-jobs", args)
	if err != nil {
		return err
	}
	for _, a := range answers {
		found, reasons, err := ReadRecords[replicaStatus](a, 1, 0)
		if err == nil {
			err = noteStatuses(jobs, a.Node, found, reasons)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
