package model

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// QueueStat has the statistics of a queue. Times are in milliseconds.
type QueueStat struct {
	Name    string
	At      unit.Millis // the cluster's time of the reading
	Live    bool        // commands see it
	Sorted  bool        // it is a sorted set
	Len     int
	Created unit.Millis
	Active  unit.Millis // when a job was last queued or delivered
	Blocked int         // waiting consumers
	Pause   Pause
	From    nodeset.Set // nodes that gave jobs recently
	Rate    int         // jobs that they gave per second
	Oldest  unit.Nanos  // the creation time of the oldest queued job, in nanoseconds; 0: there is none
	Counts  Counts

	Retrying int // those of the delayed jobs that have failed before

	Held     Load  // the unfinished jobs that this node holds
	Memory   int64 // bytes at this node; see QueueMemory
	Elements int   // jobs of lists and sorted sets, in any state
	HasQuota bool
	Obstacle Obstacle
	Groups   int // with jobs, if the rules tell them apart

	// What this node adds to the statistics of the cluster; see stats.go.
	Leased    int       // jobs that consumers of this node have
	DeadHere  int       // dead jobs that no other node counts
	Inherited Inherited // jobs of nodes that are gone
	Supplied  uint64    // jobs that other nodes gave or refused, which are in their EventQueued and EventLeft, too
}

// Inherited has the numbers of ownerless jobs that a node counts for the cluster, by what they were at the node that is gone.
type Inherited struct {
	Queued, Delayed, Leased int32
	Retrying                int32 // those of the delayed jobs that have failed before
}

// GroupStat describes a group.
type GroupStat struct {
	Key                  string // "": the jobs without a key
	Jobs, Queued, Active int    // Jobs has all states
	Obstacle             Obstacle
}

// Inventory has the numbers of a queue's jobs by phase.
type Inventory struct {
	Queued, Urgent        int         // in the queue of this node; urgent jobs come before the default priority
	Inherited             int         // queued at a node that is gone, and to be taken over by this one
	Unsettled             bool        // such jobs are on their way into a queue
	Leased, Delayed, Dead int         // that this node holds
	Blocked               int         // consumers that wait here
	Paused                bool        // the output
	PausedFor             uint32      // seconds; 0 unless the pause ends by itself
	PauseLeft             unit.Millis // milliseconds
}

// Obstacle is why the queued or due jobs of a queue or group are not delivered now. The numbers are part of the protocol.
type Obstacle uint8

// String returns the name of an obstacle for clients.
func (o Obstacle) String() string {
	if o >= numObstacles {
		return "unknown"
	}
	return [numObstacles]string{"none", "pause", "leader", "breaker", "active", "rate", "groups", "rest", "order"}[o]
}

// The obstacles. Those from ByRest on concern only groups.
const (
	NoObstacle Obstacle = iota
	ByPause
	ByLeader // this node does not lead, or is still collecting the jobs
	ByBreaker
	ByActive
	ByRate
	ByGroups // each group has an obstacle
	ByRest   // NACK GROUP
	ByOrder  // an earlier job of the group is not finished, and not queued
	numObstacles
)

// RepairCounts has the statistics of lost copies.
type RepairCounts struct {
	TooFew   int    // jobs that have too few copies or are in too few zones; see Shortfall
	Repaired uint64 // jobs that got back the requested number of copies since the node started
}

// Which queues a statistic covers.
const (
	AllQueues  = true // also names that have jobs but no queue yet: all their jobs are delayed, or copies
	LiveQueues = false
)
