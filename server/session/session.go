package session

import (
	"errors"
	"time"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/consumers"
	"github.com/disqo/disqo/server/node/lookup"
	"github.com/disqo/disqo/server/node/publish"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/wire"
)

// Session is the conversation with one client. Only one goroutine may use it. Commands use its exported fields.
type Session struct {
	*broker.Broker
	Node     *node.Node // that of the broker, or that of hold while it has begun
	Client   *broker.Client
	Commands *Commands

	Reply      resp.Reply        // replies that are not sent yet
	Logged     shards.AOFPos     // the AOF must be safe up to here before the replies are sent
	Deliveries *store.Deliveries // the latest deliveries to this client; a command for an earlier delivery is too late
	Closing    bool              // the connection must be closed after the replies are sent
	InExec     bool              // EXEC is executing the commands of a transaction
	Attributes wire.Attributes   // of the job that ADDJOB is adding; they are here to avoid an allocation

	// Upcoming calls yield with commands that the client has sent and that are not executed yet, until yield returns false. It
	// may be nil.
	Upcoming func(yield func(args [][]byte) bool)

	// SharedWorker returns the worker of a connection that outlasts the session, as that of an HTTP request does. It is nil
	// if the session has the connection to itself.
	SharedWorker func() *broker.Worker

	wake      func() // wakes the connection; safe for concurrent use
	sentBytes uint64 // the number of reply bytes that were sent before Reply.B
	pushes    pushes // what the client gets without a command for it

	tracking *tracking // nil unless the client caches replies

	cachedUser *acl.User // the user according to userCfg; nil if not logged in
	userCfg    *config.Config
	limits     resp.Limits
	limitsOf   *config.Config // the configuration that limits were calculated from

	waiter          *waiter                  // the GETJOB that waits; nil if none does
	spareWaiter     *waiter                  // reused for the next GETJOB that waits
	jobWait         *jobWait                 // the WAITJOB that waits; nil if none does
	replacement     *replacement.Replacement // of the EXEC that runs; nil: it needs none
	execStart       int                      // where the reply to that EXEC begins in Reply.B
	clientLeft      bool                     // it has closed its side of the connection
	pendingAdds     []*pendingAdd            // the ADDJOBs that wait for copies, in order
	spareAdds       []*pendingAdd            // reused for the next ADDJOBs
	pendingAddBytes int                      // the size of their jobs
	nextAddTimeout  int64                    // when the first of them times out; 0 if none does
	fence           *fence                   // the latest one; may be nil
	parked          [][]byte                 // a command that waits for these ADDJOBs; nil if none does
	sleepUntil      int64                    // the end of DEBUG SLEEP, in milliseconds; 0 if the client does not sleep
	halted          bool                     // the last result of Halt, or of the same check in Settle
	stopped         bool                     // Stop was called
	translated      bool                     // see Translate
	sentAway        bool                     // see SendAway

	requests     requests // commands that wait for the leader
	link         link     // to the leader
	streams      uint32   // the number of its latest stream
	guest        *Guest   // nil if the client is one of this node
	history      history  // of the current command
	census       *census  // for the current command; nil if it has none
	quiet        bool     // another node or an earlier attempt has counted the current command
	watched      []watch
	watchedNames map[string]bool
	watchedBytes int

	database         string // what the full names of queues in the client's database begin with; see databases.go
	replyMode        replyMode
	replyStart       int                       // where the reply to the current command begins in Reply.B; that of EXEC for the commands in it
	keepUntil        int                       // what is before this position in Reply.B is sent even if CLIENT REPLY suppresses the reply
	tx               *transaction              // the open transaction; nil if there is none
	hold             *node.Hold                // see atomic.go; nil until it is needed
	foundInExec      map[jobid.ID]lookup.Found // the queues of the jobs that the current EXEC names; see findJobsOfExec
	listRefused      bool                      // the node has refused a list command of the current EXEC
	hitLimit         bool                      // the last error of Fail was a fault.Limit
	sent             []Delivery                // jobs in replies that may not have arrived completely
	pops             int                       // how many of them were popped from lists
	worker           *broker.Worker            // nil until the client asks for jobs
	held             []heldJob                 // see held.go
	tie              wire.Tie                  // of the next held jobs that this node delivers
	heldMost         int                       // when to look which of them are done
	fetchedBytes     int                       // the size of the last reply to a GETJOB that found jobs
	ids              []queueing.Delivered      // reused by endPops
	order            wire.Order                // reused by Change
	errandJobs       map[jobid.ID]struct{}     // the jobs of the commands that wait for their owners; nil: none does
	inPart           bool                      // it runs a Part, which changes only the jobs of this node
	leaderDeliveries *store.Deliveries         // as Deliveries, for the jobs that came over link; nil: none did
	recent           [4]recentCommand          // see find
	head             resp.Reply                // reused by reply.InsertHead
	stripe           uint32                    // where it counts commands; see Command
	lastTick         int64                     // the value of Ticks() when the last command ended
}

// Init prepares a session. wake is called from any goroutine when a wait ends, or when there is something for the
// client.
func (s *Session) Init(b *broker.Broker, commands *Commands, client *broker.Client, wake func()) {
	s.Broker, s.Commands, s.Client, s.wake = b, commands, client, wake
	s.Node, client.Pusher = b.Node, s
	s.Deliveries = &store.Deliveries{}
	s.stripe = commands.sessions.Add(1) % countStripes
	s.Reply.Proto = 2
	s.SetLogin(broker.Login{})
}

// MustWait reports whether no command may be executed now. A broker that stops executes what it has received, even if
// clients are paused.
func (s *Session) MustWait() bool {
	if s.waiter != nil || s.jobWait != nil || s.addsBlock() || s.requestsBlock() {
		return true
	}
	suspended := s.sleepUntil != 0 || s.Paused()
	return suspended && !s.Stopping()
}

// Halt reports whether no command may be executed now. If so, call Settle later to find out when the session can
// continue.
func (s *Session) Halt() bool {
	s.halted = s.MustWait()
	return s.halted
}

// Halted returns whether the session had to wait at the last call of Halt or Settle.
func (s *Session) Halted() bool { return s.halted }

// Settle completes waiting commands whose wait is over. It reports whether there are new replies, or the session can
// continue.
func (s *Session) Settle() bool {
	progress := s.settlePendingAdds()
	if s.waiter != nil && s.settleWaiter() {
		progress = true
	}
	if s.usesLeader() && s.requestsAdvance() {
		progress = true
	}
	if s.jobWait != nil && s.settleJobWait() {
		progress = true
	}
	if s.sleepUntil != 0 && s.Node.Clock.Now() >= s.sleepUntil {
		s.sleepUntil = 0
	}
	wasHalted := s.halted
	s.halted = s.MustWait()
	resumed := wasHalted && !s.halted
	return progress || resumed
}

// Deadline returns when to call Settle if the session is not woken before. Zero means never. The time may be in the
// past.
func (s *Session) Deadline() time.Time { return s.TimeOf(s.Due()) }

// Due is Deadline in milliseconds of the node's clock.
func (s *Session) Due() (until int64) {
	switch {
	case s.waiter != nil:
		until = s.waiter.until
	case s.jobWait != nil:
		until = s.jobWait.until
	case s.sleepUntil != 0:
		until = s.sleepUntil
	case s.Owes():
		until = sooner(s.requests.until, s.requestDeadline())
	default:
		until = s.PausedTo()
	}
	return sooner(until, s.nextAddTimeout)
}

// sooner returns the earlier of two times, of which 0 means never.
func sooner(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// TimeOf converts milliseconds of the node's clock to a deadline.
func (s *Session) TimeOf(until int64) (at time.Time) {
	if until == 0 {
		return at
	}
	return time.Now().Add(time.Duration(until-s.Node.Clock.Now()) * time.Millisecond)
}

// Sleep stops the execution of commands of this client for some milliseconds (DEBUG SLEEP).
func (s *Session) Sleep(ms int64) { s.sleepUntil = s.Node.Clock.Now() + ms }

// Stop ends the session because the broker stops. Executed commands still get their replies. If a GETJOB waits, the
// connection is closed without a reply, so that the consumer connects to another node or tries again. An error would
// look like a fault of the command. HTTP clients do get an error, because HTTP has a status for this case.
func (s *Session) Stop() {
	if s.stopped {
		return
	}
	s.stopped, s.Closing = true, true
	if len(s.requests.line) > 0 {
		s.wake() // Settle ends those that wait
	}
	if s.waiter == nil || !s.waiter.takeClaim() {
		return
	}
	if s.Client.HTTP {
		s.replyToWaiter(s.waiter, string(fault.ErrLeaving))
	} else {
		s.endWait()
		s.requests = requests{}
	}
}

// Busy reports whether some command has not finished yet.
func (s *Session) Busy() bool {
	return s.parked != nil || s.waiter != nil || s.jobWait != nil || s.Owes() || s.sleepUntil != 0
}

// Stopped reports whether Stop was called.
func (s *Session) Stopped() bool { return s.stopped }

// Close must be called once when the connection has ended. sent is how many bytes of the replies the kernel has
// accepted. arrived is how many bytes the client's kernel has acknowledged. Jobs in replies that did not arrive return
// to their queues. An at-most-once job returns only if no byte of its reply was sent.
func (s *Session) Close(sent, arrived uint64) {
	if w := s.waiter; w != nil {
		if !w.takeClaim() {
			w.waitUntilDone()
			s.settleWaiter()
		} else {
			s.endWait()
		}
	}
	if s.jobWait != nil {
		s.endJobWait()
	}
	s.Flush()
	end := s.howEnded()
	s.closeStream(end == consumers.Crashed)
	s.cancel(s.pendingAdds)
	s.pendingAdds = nil
	for i := range s.sent {
		switch d := &s.sent[i]; {
		case d.end <= arrived:
			s.endPops(s.sent[i : i+1])
		case !d.id.AtMostOnce() || d.start >= sent:
			d.Return(s.Node)
		}
	}
	s.endHeld(end)
	s.closeWorker()
	s.StopTracking()
	s.stopPushes()
	s.pushes.close()
}

// Limits returns the current limits for input from the client.
func (s *Session) Limits() *resp.Limits {
	cfg := s.Config.Get()
	if cfg != s.limitsOf {
		s.limitsOf = cfg
		s.limits = resp.Limits{
			MaxArgs: cfg.MaxArguments, MaxBulk: cfg.MaxJobSize, MaxInline: int(cfg.MaxInlineSize),
			MaxCommand:     cfg.MaxJobSize + commandExtra + int64(cfg.MaxArguments)*idArgument,
			MessageCommand: s.Commands.publishName, MaxMessage: publish.MessageMax, ReasonCommands: s.Commands.reasonNames,
			UnauthArgs: cfg.UnauthMaxArguments, UnauthBulk: cfg.UnauthMaxBulk,
		}
	}
	s.limits.Unauthenticated = !s.Authenticated(cfg)
	return &s.limits
}

// A command may contain one job, a queue name and options, and one job ID for each argument that is allowed. An ID
// takes 47 bytes: "$40\r\n", the ID, and "\r\n".
const (
	commandExtra = 128 << 10
	idArgument   = 47
)

// RefuseInput replies to input that is not a command, and closes the connection. After an argument that is too large,
// the connection stays open. command is the name that the input begins with, or "".
func (s *Session) RefuseInput(command string, err error) {
	from := s.beginReply()
	var large *resp.TooLargeError
	text, skipped := "ERR "+err.Error(), errors.As(err, &large)
	if skipped && large.Whole && large.Limit == s.limits.MaxCommand {
		text += " (it follows from max-job-size and max-arguments); send several commands"
	}
	if cmd := s.Commands.Find([]byte(command)); cmd != nil { // it may be renamed
		command = cmd.Name
	}
	defer s.deferReplies(from)
	if s.Reply.Error(fault.Refusal(command, text)); !skipped {
		s.Closing = true
		return
	}
	if s.tx != nil {
		s.tx.abort()
	}
	s.endReply(from)
}

// Reset returns the session to its initial state (RESET).
func (s *Session) Reset() {
	s.StopTracking()
	s.stopPushes()
	s.AddPushes()
	s.tx = nil
	s.unwatch()
	s.replyMode = repliesOn
	s.SetLogin(broker.Login{})
	s.SetProtocol(2)
	s.SelectDatabase(0)
	s.Client.Name.Store(nil)
}

// SetProtocol sets the version of RESP for the replies, 2 or 3.
func (s *Session) SetProtocol(version int) {
	if sub := s.Client.Subscriber.Load(); sub != nil {
		s.PubSub.SetProtocol(sub, version)
		s.AddPushes() // they have the old version
	}
	s.Reply.Proto = version
	s.Client.RESP.Store(int32(version))
}

// usesLeader reports whether the session has requests, or a stream to the leader.
func (s *Session) usesLeader() bool { return len(s.requests.line) > 0 || s.link.stream != nil }

// requestsAdvance settles the requests, and reports whether they have made progress.
func (s *Session) requestsAdvance() bool {
	owed := len(s.requests.line)
	return s.settleRequests() || len(s.requests.line) < owed
}
