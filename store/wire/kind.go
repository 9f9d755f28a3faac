package wire

// Kind is the number of a message in its frame. The numbers are part of the protocol.
type Kind uint8

// The kinds. Lower numbers belong to the links.
const (
	KindReplJob Kind = 10 + iota
	KindGotJob
	KindEnqueue
	KindWillQueue
	KindQueued
	KindLeased
	KindWorking
	KindSetAck
	KindGotAck
	KindDelJob
	KindDropped
	KindNeedJobs
	KindYourJob
	KindRefused
	KindPause
	KindHolders
	KindUpdate
	KindGotUpdate
	KindPurge
	KindAbsent
	KindSurplus
	KindStats // package server/node/stats encodes it
	KindMoved
	KindPublish // package server/node/publish encodes it
	KindClaim
	KindClaimed
	KindWatch
	KindEnded
	KindSchedule
	_ // 39 and 40 are retired
	_
	KindNeedEarlier
	KindBundle // see Bundle
	_          // 43 and 44 are retired
	_
	KindStop
	KindKey
	KindLead
	KindGather
	KindForward // package replication/forward encodes it
	KindList
	KindGiveBack
	KindSubscribers // package server/node/publish encodes it
	KindAsk         // package server/node/ask encodes it
	KindFinished
	KindRules
	KindSurvey   // see Survey
	KindCommand  // see Request
	KindFailure  // see LastFailure
	KindClock    // see Clock
	KindRevision // see Revised
	KindRateUse
	KindTagged   // no message has it
	KindCoverage // see Coverage
	KindErase    // see Erase
	KindSave     // no message has it; it tells 0.7 from 0.6
	endOfKinds
)

// CommonKinds is the highest kind that every peer knows: the last one of version 0.7. Nodes that know fewer are refused.
const CommonKinds = KindSave

// LastKind is the highest kind that this version knows. Nodes name theirs when a link begins.
const LastKind = endOfKinds - 1

// kinds has the name of each kind, and the parts that its packets must have.
var kinds = [endOfKinds]struct {
	name  string
	parts byte
}{
	KindReplJob:     {"REPLJOB", partNumber | partCounts | partHolders | partJob},
	KindGotJob:      {"GOTJOB", 0},
	KindEnqueue:     {"ENQUEUE", partTime | partNumber},
	KindWillQueue:   {"WILLQUEUE", partNumber},
	KindQueued:      {"QUEUED", partTime | partNumber | partCounts},
	KindLeased:      {"LEASED", partTime | partNumber | partHolders},
	KindWorking:     {"WORKING", partTime | partNumber | partHolders},
	KindSetAck:      {"SETACK", partHolders},
	KindGotAck:      {"GOTACK", 0},
	KindDelJob:      {"DELJOB", 0},
	KindDropped:     {"DROPPED", partHolders},
	KindNeedJobs:    {"NEEDJOBS", partName},
	KindYourJob:     {"YOURJOB", partNumber | partCounts | partHolders | partJob},
	KindRefused:     {"REFUSED", 0},
	KindPause:       {"PAUSE", partTime | partName},
	KindHolders:     {"HOLDERS", partHolders},
	KindUpdate:      {"UPDATE", partCounts | partHolders},
	KindGotUpdate:   {"GOTUPDATE", partCounts | partHolders},
	KindPurge:       {"PURGE", partTime | partName},
	KindAbsent:      {"ABSENT", partNumber | partHolders},
	KindSurplus:     {"SURPLUS", partHolders},
	KindStats:       {"STATS", 0},
	KindMoved:       {"MOVED", partHolders | partJob | partOtherID},
	KindPublish:     {"PUBLISH", 0},
	KindClaim:       {"CLAIM", partName | partOtherID},
	KindClaimed:     {"CLAIMED", partOtherID},
	KindWatch:       {"WATCH", 0},
	KindEnded:       {"ENDED", partName},
	KindSchedule:    {"SCHEDULE", partTime | partNumber | partName},
	KindNeedEarlier: {"NEEDEARLIER", partTime | partNumber | partName},
	KindBundle:      {"BUNDLE", 0},
	KindStop:        {"STOP", 0},
	KindKey:         {"KEY", partTime | partName},
	KindLead:        {"LEAD", 0},
	KindGather:      {"GATHER", 0},
	KindForward:     {"FORWARD", 0},
	KindList:        {"LIST", partTime | partName | partOtherID},
	KindGiveBack:    {"GIVEBACK", partTime},
	KindSubscribers: {"SUBSCRIBERS", 0},
	KindAsk:         {"ASK", 0},
	KindFinished:    {"FINISHED", partCounts | partHolders | partName | partJob | partAttributes},
	KindRules:       {"RULES", partTime | partName},
	KindSurvey:      {"SURVEY", 0},
	KindCommand:     {"COMMAND", 0},
	KindFailure:     {"FAILURE", partName},
	KindClock:       {"CLOCK", 0},
	KindRateUse:     {"RATEUSE", partTime | partName},
	KindRevision:    {"REVISION", partOtherID},
	KindCoverage:    {"COVERAGE", 0},
	KindErase:       {"ERASE", 0},
}

// Known reports whether this version knows the kind.
func (k Kind) Known() bool { return k.Bare() < endOfKinds && kinds[k.Bare()].name != "" }

// String returns the name of the kind in the protocol.
func (k Kind) String() string {
	if !k.Known() {
		return "UNKNOWN"
	}
	return kinds[k.Bare()].name
}
