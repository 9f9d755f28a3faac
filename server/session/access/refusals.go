package access

import (
	"time"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/jobid"
)

// queueOfJob stands for a job's queue in errors, which must not tell its name.
const queueOfJob = "the queue of job"

// RefuseLimited logs that a command needs the right to all queues, and returns the text of the error.
func (a *Scope) RefuseLimited(command string) (fault string) {
	u := a.User()
	a.LogRefused(acl.ReasonCommand, u.Name, command)
	return NoCommandPermission(u, command) + ": it concerns all queues, so the user needs the rule ~*"
}

// RefuseQueue logs that a user may not access a queue, and returns the text of the error. object names the queue, or what
// belongs to it.
func (a *Scope) RefuseQueue(u *acl.User, what string, object []byte) (fault string) {
	a.LogRefused(acl.ReasonQueue, u.Name, string(object))
	return "NOPERM User " + u.Name + " has no permissions to access " + what + " '" + resp.Echo(object) + "'"
}

// RefuseJob logs that a job is in a queue that the user may not access, and returns the error.
func (a *Scope) RefuseJob(id *jobid.ID) error {
	return fault.Reply(a.RefuseQueue(a.User(), queueOfJob, []byte(id.String())))
}

// NoCommandPermission returns the error for a user who may not run a command.
func NoCommandPermission(u *acl.User, command string) string {
	return "NOPERM User " + u.Name + " has no permissions to run the '" + command + "' command"
}

// LogRefused adds an entry to ACL LOG.
func (a *Scope) LogRefused(reason, user, object string) {
	a.broker.ACLLog.Add(a.Refusal(reason, user, object), time.Now(), a.broker.Config.Get().ACLLogMaxLen)
}

// Refusal returns an entry for ACL LOG.
func (a *Scope) Refusal(reason, user, object string) acl.Event {
	context := "toplevel"
	switch {
	case a.client.HTTP:
		context = "http"
	case a.session.InTransaction():
		context = "multi"
	}
	return acl.Event{Reason: reason, Context: context, Object: object, User: user, Client: a.client.Line(time.Now())}
}
