package command

import (
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
)

// For a tenant, INFO counts only its queues and their jobs.

func visibleJobs(s *session.Session) (jobs int) {
	if !s.User().Tenant() {
		return s.Node.Jobs()
	}
	for _, n := range visibleCounts(s).Jobs {
		jobs += n
	}
	return jobs
}

func visibleQueues(s *session.Session) (queues int) {
	if !s.User().Tenant() {
		return s.Node.Queues()
	}
	eachVisibleQueue(s, false, func(*node.QueueStat) { queues++ })
	return queues
}

func visibleCounts(s *session.Session) (sum node.Counts) {
	if !s.User().Tenant() {
		return s.Node.Counts()
	}
	eachVisibleQueue(s, true, func(q *node.QueueStat) { sum.Add(&q.Counts) })
	return sum
}

// eachVisibleQueue calls do with the queues that the user may access. See node.ScanQueues for all.
func eachVisibleQueue(s *session.Session, all bool, do func(*node.QueueStat)) {
	u := s.User()
	s.Node.ScanQueues(0, -1, all, func(q node.QueueStat) bool {
		if u.Queue(q.Name) {
			do(&q)
		}
		return true
	})
}
