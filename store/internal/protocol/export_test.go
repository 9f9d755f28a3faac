package protocol

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// The tests are in package protocol_test, because their rig imports this package. They need these private names.

const (
	AckGrace        = ackGrace
	AckSoon         = ackSoon
	ArrivalTime     = arrivalTime
	ClaimAgain      = claimAgain
	CopiesFirst     = copiesFirst
	CrashesAtOnce   = crashesAtOnce
	DrainWait       = drainWait
	ExpiredKept     = expiredKept
	ExpiredLasts    = expiredLasts
	ExpiryPause     = expiryPause
	HandOverMax     = handOverMax
	KeptForAbsent   = keptForAbsent
	LocationStep    = locationStep
	MaxQueueEntries = maxQueueEntries
	MaxSchedules    = maxSchedules
	PassBytes       = passBytes
	RelayFanout     = relayFanout
	RepairMax       = repairMax
	WatchRenew      = watchRenew
)

var (
	AddClaimed      = (*Shard).addClaimed
	Announce        = (*Shard).announce
	ChangeExpiry    = (*Shard).changeExpiry
	CarryOut        = (*Shard).carryOut
	Decision        = (*Shard).decision
	Collect         = (*Shard).collect
	DrainJob        = (*Leaving).drainJob
	Drop            = (*Shard).drop
	DropCopy        = (*Shard).dropCopy
	DropDemandOf    = (*Shard).dropDemandOf
	EndTiedLease    = (*Shard).endTiedLease
	Enqueue         = (*Shard).enqueue
	EnqueueMessage  = (*Shard).enqueueMessage
	FirstOf         = (*Shard).firstOf
	HandOver        = (*Shard).handOver
	HandOverFirst   = (*Shard).handOverFirst
	LearnHolders    = (*Shard).learnHolders
	LeaveCopy       = (*Leaving).leaveCopy
	MarkOwnerless   = (*Shard).noteOwnerless
	Nack            = (*Shard).nack
	NoteDemand      = (*Shard).noteDemand
	OnDropped       = (*Shard).onDropped
	OnGotJob        = (*Shard).onGotJob
	OnLastFailure   = (*Shard).onLastFailure
	OnLeased        = (*Shard).onLeased
	OnList          = (*Shard).onList
	OnNeedEarlier   = (*Shard).onNeedEarlier
	OnQueued        = (*Shard).onQueued
	OnSetAck        = (*Shard).onSetAck
	Owns            = (*Shard).owns
	Pop             = (*Shard).pop
	PurgeJob        = (*Shard).purgeJob
	PurgeJobs       = (*Shard).purgeJobs
	RemoveHolder    = (*Shard).removeHolder
	RetryCopies     = (*Shard).retryCopies
	Send            = (*Shard).send
	SendCheck       = (*Shard).sendCheck
	SendCopy        = (*Shard).sendCopy
	SendLeased      = (*Shard).sendLeased
	SendQueued      = (*Shard).sendQueued
	SendUpdate      = (*Shard).sendUpdate
	ShareWithLeader = (*Shard).shareWithLeader
	SweepList       = (*Shard).sweepList
	TrimCopies      = (*Shard).trimCopies
	WaitForPause    = (*Shard).waitForPause
	WinsTie         = (*Shard).winsTie
)

// Sizes has the number of entries in each table of this layer.
type Sizes struct{ Adders, Demand, EarlierRequests, OrphanAcks, Purges, Watches int }

func (s *Shard) Sizes() Sizes {
	return Sizes{len(s.adders), len(s.demand), len(s.fairness.requests), len(s.orphanAcks), s.purges.Len(), s.watches.Len()}
}

func (s *Shard) OutdatedCopies() any           { return s.outdated }
func (s *Shard) Refusers() nodeset.Set         { return s.refusers }
func (s *Shard) SetRefusers(nodes nodeset.Set) { s.refusers = nodes }
func (s *Shard) SetPassAt(at unit.Millis)      { s.Passing.resumeAt = at }
func (s *Shard) SetDrainedAt(at unit.Millis)   { s.Leaving.drainedAt = at }

// Faults has ways to damage a shard, by what Verify must then say. Each gets the id of a queued job without copies.
var Faults = map[string]func(*Shard, jobid.ID){
	`its adder waits, but it does not`: func(s *Shard, id jobid.ID) { s.adders[s.Table.Handle(&id)] = twoAdders{} },
	`is listed with the adders`:        func(s *Shard, _ jobid.ID) { s.adders[999] = twoAdders{} },
	`before the next look`:             func(s *Shard, _ jobid.ID) { s.orphanNext = model.MaxTime },
	`no node needs its jobs`:           func(s *Shard, _ jobid.ID) { s.demand["x"] = nil },
	`these nodes need its jobs`:        func(s *Shard, _ jobid.ID) { s.setDemand("x", []need{{node: 1}, {node: 2}, {node: 1}}) },
	`is known, but has an orphan acknowledgement`: func(s *Shard, id jobid.ID) {
		s.orphanAcks[id] = &orphanAck{etime: model.MaxTime, ptime: model.MaxTime}
		s.Table.AccountOther(orphanAckCost)
	},
}
