package jobs

import (
	"github.com/disqo/disqo/server/command/newjob"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/unit"
)

// ADDJOB queue body ms-timeout [REPLICATE n] [SYNC n] [DELAY s] [RETRY s] [TTL s] [MAXLEN n] [PRIORITY n] [MAXTRIES n]
// [BACKOFF base max] [UNIQUE key] [FOR s] [REPLACE] [MAXDELAY s] [KEEP s] [GROUP key] [FOLLOWUP] [ASYNC]
func AddJob(s *session.Session, args [][]byte) {
	var req newjob.Request
	err := req.Parse(args, &s.Attributes, s.Config.Get(), s.Node.Rules.Book().For(args[1]), s.Node.Queues.DefaultCopies())
	if err == nil && req.Spec.Displaces && s.Exec.IsRunning() {
		err = newjob.ErrReplaceInMulti
	}
	if err != nil {
		s.Fail(err)
	} else {
		req.Spec.ByConsumer = s.Access.User().MayConsume()
		s.Add(&req.Spec, req.Timeout, req.Async)
	}
	s.Attributes.Group = nil // it would keep the client's input from being freed
}

func TimeoutOfAddJob(args [][]byte, _ *config.Config) (unit.Millis, error) {
	return arg.ParseTimeout(args[3])
}
