package lists

import (
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// List commands see only queued jobs. One that removes or renames a whole key is refused if it would leave other jobs behind.

// What a client can do in place of a refused command.
const (
	purgeInstead  = "delete all its jobs with QPURGE, or only the queued ones with LTRIM key 1 0"
	ttlInstead    = "give its jobs a TTL with ADDJOB or QSET, or delete them with QPURGE"
	switchInstead = "let workers read both queues until the old one is empty, or delete its jobs with QPURGE"
)

// checkOnlyQueued returns an error if one of the queues has jobs that list commands do not see.
func checkOnlyQueued(s *session.Session, advice string, queues ...[]byte) error {
	for _, name := range queues {
		if s.Node.Shards.HasUnqueuedJobs(name) {
			return unqueuedJobsError(s, string(name), advice)
		}
	}
	return nil
}

func unqueuedJobsError(s *session.Session, full, advice string) error {
	return queueError(s, full, "has delayed, leased or dead jobs, which this command would leave behind: "+advice)
}

// checkRename returns an error if a RENAME would lose something, or leave jobs of the replaced queue among the new ones.
func checkRename(s *session.Session, from, to []byte) error {
	if err := checkOnlyQueued(s, switchInstead, from); err != nil {
		return err
	}
	if s.Node.Shards.HasQueuedKeys(from) {
		return queueError(s, string(from), "has jobs with UNIQUE keys, which this command would drop: "+switchInstead)
	}
	return checkOnlyQueued(s, "choose another name, or delete its jobs with QPURGE", to)
}

func queueError(s *session.Session, full, problem string) error {
	return fault.Reply("ERR the queue '" + resp.Echo([]byte(s.Access.ShownName(full))) + "' " + problem)
}
