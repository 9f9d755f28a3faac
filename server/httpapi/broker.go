package httpapi

import (
	"context"
	"fmt"

	"github.com/disqo/disqo/server/node/stats"
	"github.com/disqo/disqo/store/model"
)

// Broker is the server behind the HTTP API. Its methods may be called from any goroutine.
type Broker interface {
	QueueTimer
	// Ready returns nil if clients can be sent to this node, and else the reason why not.
	Ready() error
	// Full returns why no jobs can be added until consumers free some memory or disk space. It is "" if jobs can be
	// added.
	Full() string
	// Admits reports whether clients at this address (host:port) may use the broker at all.
	Admits(address string) bool
	// Open reports whether clients may use the broker without a name and a password.
	Open() bool
	// Login returns the user with this name and password, or nil.
	Login(from, name, password string) Login
	// MaySeeStats returns an error if the user may not see the statistics of the node. With queues, it also checks the
	// statistics of all queues. login is nil if the client did not log in.
	MaySeeStats(login Login, queues bool) error
	// Stats returns the statistics of the node for metrics and the dashboard.
	Stats() Stats
	// PeerHealth returns the health of those peers that have recently reported a problem, by id. It asks them again in the background.
	// The caller must not modify the result.
	PeerHealth() map[string]Health
	// Queues returns at most QueuesMax queues: first those that need attention, then those that it returned the last time.
	Queues() []model.QueueStat
	// EachQueue calls do with every queue of this node. do must not block.
	EachQueue(do func(*model.QueueStat))
	// Scope returns the queues that a user may see.
	Scope(login Login) Scope
	// Overview returns the totals of the queues in a scope, and which of them need attention.
	Overview(scope Scope) *stats.Overview
	// Totals returns those of one queue, or its statistics at this node if there are none.
	Totals(queue string) stats.Queue
	// Rules returns the settings that apply to a queue, or nil.
	Rules(queue string) *model.Rules
	// OperatorPause returns the pause of a queue at this node, apart from a pause-tube.
	OperatorPause(queue string) model.Pause
	// HiddenBy returns the settings of the next wider pattern that a pattern hides, as words of QSET, or nil.
	HiddenBy(pattern string) (wider string, words []string)
	// MayChangeSettings reports whether a user may run QSET, at least for some queues.
	MayChangeSettings(login Login) bool
	// Dashboard returns which pages there are: "yes", "ro" (without buttons) or "no".
	Dashboard() string
	// CoversCluster reports whether command-scope is cluster.
	CoversCluster() bool
	// MayMissJobs reports whether some node does not answer, and may come back with one of these jobs although no other node knows it.
	MayMissJobs(ids ...string) bool
	// MaxJob returns the size of the largest body of a job in bytes.
	MaxJob() int64
	// Broadcasts reports whether all readers of a queue get each of its elements. SetBroadcasts changes that, also for
	// the time after a restart. See reader.
	Broadcasts(queue string) bool
	SetBroadcasts(who Login, from, queue string, all bool) error
	// Check returns the error with which Call would refuse a command before it does anything, for example because the
	// user lacks a permission.
	Check(login Login, from string, command [][]byte) error
	// Call executes commands of the RESP port in order, like a client with this login and address. It returns an error
	// if ctx ends, if the broker stops, or, as a Fault, if the user loses a permission while the command waits. The
	// caller must call Answer.Done.
	Call(ctx context.Context, login Login, from string, commands ...[][]byte) (*Answer, error)
}

// Login is a user who has logged in. Only the Broker knows its type.
type Login any

// Answer has the replies to the commands. Each is an int64, a string (a status), a []byte, nil, a Fault, or an []any of
// these.
type Answer struct {
	Values []any
	// AfterAnswer executes more commands as the same client after the answer was sent. It must be called before Done.
	AfterAnswer func(ctx context.Context, commands ...[][]byte) error
	// Done says whether writing the answer to the client began, and whether all of it was written. Jobs that did not
	// reach the client go back to their queues, even if the connection fails later.
	Done func(begun, written bool)
	// Ending is closed when the broker begins to stop.
	Ending <-chan struct{}
}

// Fault is the text of an error reply. Its first word is the error code.
type Fault string

func (f Fault) Error() string { return string(f) }

// NotReady says why a broker is not ready.
type NotReady string

func (e NotReady) Error() string { return fmt.Sprintf("not ready: %s", string(e)) }

// noJobsPrefix is followed by the result of Broker.Full.
const noJobsPrefix = "no jobs are added: "
