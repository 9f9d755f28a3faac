package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store/unit"
)

// Op is the kind of a step.
type Op uint8

const (
	opAdd Op = iota
	opGet
	opPause
	opEnqueue
	opDequeue
	opDelete
	opRead
	opBury
	opKick
	opKickJob
	opPromote
	opPurge
	opMove
	opWait
	opList
	opLimited
	opTube
	opSet
	opRestart
	opFlush
	opRewrite
	opSwitchLog
	opHeal // ends all faults
	opKill
	opPowerLoss
	opPowerLossOfAll
	opStop
	opWipeDisk
	opFreeze
	opPartition
	opOneWayCut
	opResetLink
	opSlowLink
	opSlowDisk
	opFullDisk
	opBadDisk
	opLowMemory
	opLeave
	opForget
	opJoin
	opWipeZone
	opLowBandwidth
	opResets
	opBrokenLink
	opStalls

	numOps
)

var opNames = [numOps]string{
	"ADDJOB", "GETJOB", "PAUSE", "ENQUEUE", "DEQUEUE", "DELJOB", "read", "BURY", "KICK", "KICKJOB", "PROMOTE", "QPURGE", "LMOVE", "WAITJOB", "list client",
	"limited worker", "tube client", "set client",
	"restart", "FLUSHALL", "BGREWRITEAOF", "APPENDONLY", "end of faults",
	"kill", "power loss", "power loss of all", "stop", "wiped disk", "freeze",
	"partition", "one-way cut", "link reset", "slow link", "slow disk", "full disk", "bad disk", "low memory",
	"leave", "forget", "join", "wiped zone", "low bandwidth", "resets", "broken link", "stalls",
}

// faultWeights has the relative frequency of each fault.
var faultWeights = map[Op]int{
	opKill: 4, opPowerLoss: 3, opPowerLossOfAll: 1, opStop: 2, opWipeDisk: 1, opFreeze: 3, opPartition: 4, opOneWayCut: 3, opResetLink: 3, opSlowLink: 3,
	opSlowDisk: 3, opFullDisk: 1, opBadDisk: 1, opLowMemory: 1, opLeave: 2, opForget: 1, opJoin: 1, opFlush: 1, opSwitchLog: 1, opRewrite: 2,
}

// Step is a command of a client, or a fault.
type Step struct {
	At   unit.Millis // milliseconds since the start
	Op   Op
	Node int
	For  unit.Millis // duration in milliseconds
	Arg  uint64      // a random number that decides all details
}

// String returns the step as one line.
func (s Step) String() string {
	return fmt.Sprintf("%9.3f s  %-14s node %d  %6d ms  %016x", float64(s.At)/second, opNames[s.Op], s.Node, s.For, s.Arg)
}

// profile has the random settings of one simulation: its network, disks, clocks, load and faults. They make each seed
// test something else.
type profile struct {
	latency      int64       // longest delivery time of a message, milliseconds
	loss         int         // of 1000 messages, how many TCP must send again
	misdelivered int         // of 1000 messages, how many are repeated or out of order, although TCP prevents that
	outbox       int64       // bytes that may be on their way to a peer
	diskLag      int64       // longest time of a write or sync, milliseconds
	segment      int64       // size of a log segment, bytes
	drift        int64       // largest error of a clock's speed, millionths
	clockJump    unit.Millis // largest error of a clock when its process starts, milliseconds
	logs         logging
	zones        int  // 0: the nodes have none
	proxies      bool // each bus port is behind one
	majority     bool // cluster-require-majority is yes, unless the seed keeps the default
	disque       bool // the nodes have profile disque

	queues      int
	adds        int // per minute
	gets        int
	atMostOnce  int // per cent of the jobs that are delivered at most once
	delays      int // per cent of the jobs that have a delay
	ttls        int // per cent of the jobs that expire within a minute or so
	asyncs      int
	attributes  int // per cent of the jobs that have a priority, MAXTRIES or a back-off
	uniques     int // per cent of the jobs that have a key
	moves       int // LMOVEs per minute
	lists       int // per cent of the jobs that are pushed to an end of a list, and popped from one
	retry       int // longest RETRY, seconds
	copies      int // highest REPLICATE
	body        int // longest body, bytes
	lateAcks    int // per cent of the deliveries that are not acknowledged normally
	faults      []Op
	weights     []int
	faultPause  int64 // average time between two faults, milliseconds
	faultPeriod int64 // time with faults, milliseconds
	calmPeriod  int64 // time without faults between two such periods, milliseconds
}

// disquePercent is how many seeds have profile disque, in the parts whose checks know both profiles.
const disquePercent = 20

// logging says which nodes have a log, and with which policy.
type logging uint8

const (
	noLogs      logging = iota
	defaultLogs         // all, with the policy auto
	syncedLogs          // all, with the policy always
	mixedLogs           // random nodes, with random policies
)

func drawProfile(r *rand.Rand) profile {
	some := func(percent int, draw func() int64) int64 {
		if r.IntN(100) < percent {
			return draw()
		}
		return 0
	}
	upTo := func(n int64) func() int64 { return func() int64 { return 1 + r.Int64N(n) } }
	w := profile{
		latency: 1 + r.Int64N(10), loss: int(some(50, upTo(20))), misdelivered: int(some(25, upTo(20))), outbox: 64 << (10 + r.IntN(6)),
		diskLag: r.Int64N(10), segment: 16 << (10 + r.IntN(4)), drift: some(50, upTo(500)), clockJump: unit.Millis(some(50, upTo(5*second))),
		logs:   drawFrom(r, []logging{noLogs, defaultLogs, syncedLogs, defaultLogs, mixedLogs, defaultLogs}),
		queues: 1 + r.IntN(5), adds: 60 + r.IntN(400), atMostOnce: int(some(70, upTo(50))), delays: int(some(60, upTo(30))), ttls: int(some(60, upTo(20))),
		asyncs: int(some(50, upTo(20))), retry: 1 + r.IntN(20), copies: 1 + r.IntN(4), body: 1 << (4 + r.IntN(8)), lateAcks: r.IntN(40),
		faultPause: 500 + r.Int64N(10*second), faultPeriod: 10*second + r.Int64N(80*second), calmPeriod: 40*second + r.Int64N(60*second),
	}
	w.attributes = int(some(70, upTo(80)))
	w.moves = int(some(50, upTo(60)))
	w.lists = int(some(50, upTo(100)))
	w.uniques = int(some(50, upTo(60)))
	w.gets = w.adds/2 + r.IntN(w.adds)
	for op := range numOps { // not over the map, whose order is random
		if weight := faultWeights[op]; weight > 0 && r.IntN(2) == 0 {
			w.faults = append(w.faults, op)
			w.weights = append(w.weights, weight*(1+r.IntN(4)))
		}
	}
	if r.IntN(3) == 0 {
		w.zones = 2 + r.IntN(2)
		w.faults = append(w.faults, opWipeZone)
		w.weights = append(w.weights, 1+r.IntN(4))
	}
	w.disque = r.IntN(100) < disquePercent
	return w
}

// drawLog draws whether a node has a log, and its policy.
func (w *profile) drawLog(r *rand.Rand) (logged bool, policy aof.Policy) {
	switch w.logs {
	case noLogs:
		return false, aof.No
	case defaultLogs:
		return true, aof.Auto
	case syncedLogs:
		return true, aof.Always
	}
	return r.IntN(4) > 0, drawFrom(r, []aof.Policy{aof.Auto, aof.Auto, aof.Always, aof.EverySec, aof.No})
}

// drawClockJump draws the error of a clock when its process starts.
func (w *profile) drawClockJump(r *rand.Rand) unit.Millis {
	if w.clockJump == 0 {
		return 0
	}
	return unit.Millis(r.Int64N(int64(2*w.clockJump+1)) - int64(w.clockJump))
}

// drawFault draws the next fault.
func (w *profile) drawFault(r *rand.Rand) Op {
	sum := 0
	for _, weight := range w.weights {
		sum += weight
	}
	at := r.IntN(sum)
	for i, weight := range w.weights {
		at -= weight
		if at < 0 {
			return w.faults[i]
		}
	}
	return opHeal // not reached: the weights cover every number
}

// makePlan draws the steps of the first long milliseconds.
func makePlan(r *rand.Rand, w *profile, nodes int, long unit.Millis) (plan []Step) {
	step := func(at unit.Millis, op Op, longest int64) {
		plan = append(plan, Step{At: at, Op: op, Node: r.IntN(nodes), For: unit.Millis(1 + r.Int64N(longest)), Arg: r.Uint64()})
	}
	every := func(perMinute int, op Op, longest int64) {
		for at := unit.Millis(0); ; {
			at += 1 + unit.Millis(r.ExpFloat64()*minute/float64(perMinute))
			if at >= long {
				return
			}
			step(at, op, longest)
		}
	}
	every(w.adds, opAdd, 10*second)
	every(w.gets, opGet, 5*second)
	every(4, opPause, 10*second)
	every(3, opEnqueue, 1)
	every(2, opDequeue, 1)
	every(1, opDelete, 1)
	every(10, opRead, 1)
	every(3, opBury, 1)
	every(3, opKick, 1)
	every(2, opKickJob, 1)
	every(2, opPromote, 1)
	every(10, opWait, 1)
	if w.moves > 0 {
		every(w.moves, opMove, 1)
	}
	if r.IntN(4) == 0 {
		every(3, opPurge, 1)
	}
	restarts := r.IntN(3) == 0
	if restarts {
		every(8, opRestart, 8*second)
	}
	if len(w.faults) > 0 && !(restarts && r.IntN(2) == 0) {
		for at := unit.Millis(w.calmPeriod); at < long; at += unit.Millis(w.faultPeriod + w.calmPeriod) {
			end := min(at+unit.Millis(w.faultPeriod), long)
			for t := at + unit.Millis(r.Int64N(w.faultPause)); t < end; t += unit.Millis(1 + r.Int64N(2*w.faultPause)) {
				step(t, w.drawFault(r), 20*second)
			}
			step(end, opHeal, 1)
		}
	}
	if r.IntN(2) == 0 {
		every(20, opList, 1)
	}
	if r.IntN(2) == 0 {
		every(30, opLimited, 1)
	}
	if r.IntN(2) == 0 {
		every(15, opSet, 1)
	}
	slices.SortStableFunc(plan, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	return plan
}
