package schedules

import (
	"errors"
	"math"
	"strings"
	"time"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/command/newjob"
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/schedule"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/keyspace"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// SCHEDULE name when queue body ms-timeout [options of ADDJOB] [CATCHUP|NOCATCHUP]
func Schedule(s *session.Session, args [][]byte) {
	sc := schedule.Schedule{Name: string(args[1]), When: string(args[2])}
	cfg := s.Config.Get()
	var err error
	sc.Add, sc.CatchUp, err = cutCatchUp(args[3:])
	if err == nil {
		err = checkSchedule(&sc, cfg, s.Node)
	}
	if err != nil {
		s.Fail(err)
		return
	}
	err = s.Node.SetSchedule(&sc, func(queue string) error {
		if err := mayChange(s, sc.Name, queue); err != nil {
			return err
		}
		if queue != "" && keyspace.DatabaseOf(queue, cfg.Databases) != keyspace.DatabaseOf(string(sc.Add[0]), cfg.Databases) {
			return errOtherDatabase
		}
		return nil
	}, &s.Logged)
	var wrong *schedule.WhenError
	switch {
	case errors.As(err, &wrong):
		s.Fail(whenFault(sc.When, wrong))
	case err != nil:
		s.Fail(err)
	default:
		s.Reply.Status("OK")
	}
}

// whenFault returns the error for an expression that is not accepted.
func whenFault(when string, wrong *schedule.WhenError) fault.Reply {
	text := "ERR '" + resp.Echo([]byte(when)) + "' " + wrong.Error()
	if wrong.Reason != nil {
		text += "; try '0 3 * * *' for 3:00 each day, '@hourly', or '@every 90s'"
	}
	return fault.Reply(text)
}

const errBothCatchUps fault.Reply = "ERR CATCHUP always makes up for missed runs, and NOCATCHUP never does: choose one of them"

// cutCatchUp returns the arguments of ADDJOB without the options CATCHUP and NOCATCHUP, and what those ask for.
func cutCatchUp(args [][]byte) (add [][]byte, catchUp schedule.CatchUp, err error) {
	add = append(add, args[:3]...)
	isKey := false // UNIQUE and GROUP are the only options whose value is a text
	for _, word := range args[3:] {
		before := catchUp
		switch {
		case !isKey && arg.Is(word, "CATCHUP"):
			catchUp = schedule.CatchUpAlways
		case !isKey && arg.Is(word, "NOCATCHUP"):
			catchUp = schedule.CatchUpNever
		default:
			takesKey := arg.Is(word, "UNIQUE") || arg.Is(word, "GROUP")
			add = append(add, word)
			isKey = !isKey && takesKey
		}
		if before != schedule.CatchUpIfNearer && before != catchUp {
			return nil, 0, errBothCatchUps
		}
	}
	return add, catchUp, nil
}

// QueuesOfSchedule returns the queue that gets the jobs.
func QueuesOfSchedule(args [][]byte, _ *config.Config) ([][]byte, error) { return args[3:4], nil }

// maySeeSchedule reports whether a user may see and change a schedule that adds jobs to a queue. queue is "" if the node
// cannot read the schedule.
func maySeeSchedule(u *acl.User, queue string) bool {
	return u.Every() || queue != "" && u.Queue(queue)
}

// mayChange returns an error if a schedule adds jobs to a queue that the user may not access. It does not name the queue.
func mayChange(s *session.Session, name, queue string) error {
	if u := s.Access.User(); !maySeeSchedule(u, queue) {
		return fault.Reply(s.Access.RefuseQueue(u, "the queue of schedule", []byte(name)))
	}
	return nil
}

const errOtherDatabase fault.Reply = "ERR a schedule of another database has this name, and all databases share the names: " +
	"choose another one, or UNSCHEDULE that schedule first"

// checkSchedule returns what is wrong with a schedule.
func checkSchedule(sc *schedule.Schedule, cfg *config.Config, n *node.Node) error {
	if len(sc.Name) == 0 || len(sc.Name) > schedule.NameMax {
		return fault.Reply("ERR the name of a schedule has 1 to 400 bytes")
	}
	if n.Shards.IsSortedSet(sc.Add[0]) {
		return model.ErrWrongType
	}
	rules := n.Rules.Book().For(sc.Add[0])
	spec, err := parseScheduled(sc.Add, cfg, rules, n.Queues.DefaultCopies())
	if err == nil && rules != nil {
		err = rules.Check(spec)
	}
	if err != nil {
		if text, _, found := strings.Cut(fault.Text(err), "try ADDJOB"); found {
			usage, _ := catalog.UsageOf("SCHEDULE")
			err = fault.Reply(text + "try " + usage)
		}
	}
	return err
}

// ScheduledJob returns the job that a schedule adds, from the arguments of its ADDJOB.
func ScheduledJob(b *broker.Broker, add [][]byte) (*model.Spec, error) {
	if len(add) < 3 {
		return nil, errors.New("its job has no body or no timeout")
	}
	cfg := b.Config.Get()
	rules := b.Node.Rules.Book().For(add[0])
	spec, err := parseScheduled(add, cfg, rules, b.Node.Queues.DefaultCopies())
	if err != nil { // a single node takes RETRY 0 without REPLICATE 1, and may have joined a cluster since
		if alone, again := parseScheduled(add, cfg, rules, 1); again == nil {
			alone.Repl = 1
			return alone, nil
		}
	}
	return spec, err
}

func parseScheduled(add [][]byte, cfg *config.Config, rules *model.Rules, copies int) (*model.Spec, error) {
	var req newjob.Request
	err := req.Parse(append([][]byte{[]byte("ADDJOB")}, add...), new(wire.Attributes), cfg, rules, copies)
	if err == nil && req.Spec.FollowUp {
		err = fault.Reply("ERR each run of a schedule is new work, which a quota may refuse: leave out FOLLOWUP")
	}
	if err == nil && req.Spec.Displaces {
		err = fault.Reply("ERR a schedule cannot REPLACE its last run: use UNIQUE alone, which skips a run while the last one is unfinished")
	}
	if req.Async {
		req.Spec.Sync = 1
	}
	return &req.Spec, err
}

// UNSCHEDULE name
func Unschedule(s *session.Session, args [][]byte) {
	name := string(args[1])
	ok, err := s.Node.DropSchedule(name, func(queue string) error {
		if !s.Access.Sees(queue) {
			return errOtherDatabase
		}
		return mayChange(s, name, queue)
	}, &s.Logged)
	if err != nil && !errors.Is(err, errOtherDatabase) { // for this client, there is no such schedule
		s.Fail(err)
		return
	}
	s.Reply.Int(int64(reply.Bit(ok)))
}

// runTimeout is how long RUNSCHEDULE waits for the copies of its job, in milliseconds. A run on time waits as long.
const runTimeout = 5000

// RUNSCHEDULE name
//
// It adds the job of a schedule once more. That is no run: the schedule's times and count stay as they are.
func RunSchedule(s *session.Session, args [][]byte) {
	sc := s.Node.Scheduler.Get(string(args[1]))
	if sc == nil || !s.Access.Sees(queueOf(sc)) {
		s.Errorf("NOSCHEDULE there is no schedule '%s'; SCHEDULES lists them", resp.Echo(args[1]))
		return
	}
	if err := mayChange(s, sc.Name, queueOf(sc)); err != nil {
		s.Fail(err)
		return
	}
	if len(sc.Add) == 0 {
		s.Errorf("ERR schedule '%s': %s", resp.Echo(args[1]), sc.Warning)
		return
	}
	spec, err := ScheduledJob(s.Broker, sc.Add)
	if err == nil {
		err = s.Node.CheckMaxLenAtLeader(spec)
	}
	if err != nil {
		s.Fail(err)
		return
	}
	s.Add(spec, runTimeout, queueing.AwaitsCopies)
}

// queueOf returns the queue of a schedule, or "" if this node cannot read it.
func queueOf(sc *schedule.Schedule) string {
	if len(sc.Add) == 0 {
		return ""
	}
	return string(sc.Add[0])
}

// SCHEDULES [AFTER name] [COUNT n], and SCHEDULES NAME name
func Schedules(s *session.Session, args [][]byte) {
	u := s.Access.User()
	visible := func(queue string) bool { return s.Access.Sees(queue) && maySeeSchedule(u, queue) }
	if len(args) == 3 && arg.Is(args[1], "NAME") {
		sc := s.Node.Scheduler.Get(string(args[2]))
		found := sc != nil && visible(queueOf(sc))
		s.Reply.Array(reply.Bit(found))
		if found {
			writeSchedule(s, sc)
		}
		return
	}
	after := ""
	count := math.MaxInt
	for i := 1; i < len(args); i += 2 {
		last := i+1 == len(args)
		switch {
		case !last && arg.Is(args[i], "AFTER"):
			after = string(args[i+1])
		case !last && arg.Is(args[i], "COUNT"):
			n, ok := arg.ParseInt(args[i+1])
			if !ok || n < 1 {
				s.Fail(fault.Reply("ERR COUNT is a number from 1"))
				return
			}
			count = int(n)
		default:
			s.Fail(fault.Reply("ERR syntax error: SCHEDULES [AFTER name] [COUNT n], or SCHEDULES NAME name"))
			return
		}
	}
	list, n, err := s.Node.Scheduler.List(after, count, visible)
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Array(n)
	for sc := range list {
		writeSchedule(s, sc)
	}
}

// writeSchedule writes a schedule as names and values. Optional fields come last, so that the others keep their positions.
func writeSchedule(s *session.Session, sc *schedule.Schedule) {
	r := &s.Reply
	noCatchUp := sc.CatchUp == schedule.CatchUpNever
	r.Array(14 + 2*reply.Bit(noCatchUp) + 2*reply.Bit(sc.Warning != "") + 8*reply.Bit(sc.Skips.Count > 0) + 2*reply.Bit(!sc.Skips.Job.IsZero()))
	r.BulkString("name")
	r.BulkString(sc.Name)
	r.BulkString("when")
	r.BulkString(sc.When)
	for _, f := range [...]struct {
		name string
		at   time.Time
	}{{"next", sc.Next}, {"last", sc.Last}} {
		r.BulkString(f.name)
		if f.at.IsZero() {
			r.Int(0)
		} else {
			r.Int(f.at.Unix())
		}
	}
	r.BulkString("runs")
	r.Int(int64(sc.Runs))
	r.BulkString("catch-up")
	r.Int(int64(reply.Bit(sc.CatchUp == schedule.CatchUpAlways)))
	r.BulkString("job")
	r.Array(len(sc.Add))
	for i, word := range sc.Add {
		if i == 0 {
			r.BulkString(s.Access.ShownName(string(word)))
		} else {
			r.Bulk(word)
		}
	}
	if sc.Warning != "" {
		r.BulkString("warning")
		r.BulkString(sc.Warning)
	}
	if sc.Skips.Count > 0 {
		r.BulkString("skipped")
		r.Int(int64(sc.Skips.Count))
		r.BulkString("last-skipped")
		r.Int(int64(sc.Skips.At / 1000))
		r.BulkString("skip-cause")
		r.BulkString(sc.Skips.Cause.String())
		r.BulkString("skip-reason")
		r.BulkString(schedule.SkipReason(sc.Skips.Cause))
	}
	if !sc.Skips.Job.IsZero() {
		r.BulkString("skip-job")
		r.BulkString(sc.Skips.Job.String())
	}
	if noCatchUp {
		r.BulkString("no-catch-up")
		r.Int(1)
	}
}
