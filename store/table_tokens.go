package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// A token says which delivery of a job a consumer has got. It is the cluster's time of the delivery in milliseconds, or one more
// than the latest token that the node knows. So it grows with each delivery, at whatever node. A consumer that was frozen
// comes back with an old one, and changes nothing.
//
// Only jobs that were delivered with a token have one. Messages about such a job carry it, and a node that delivers the
// job tells the other holders.

// jobToken is the latest token of a job.
type jobToken struct {
	value      int64
	recordedIn uint32 // the AOF segment with its record, or a later one; 0: none
}

// tokenCost is what Used counts for a token, in bytes.
const tokenCost = 64

// newToken returns the token of a delivery that begins now. It returns 0 if the consumer wants none, and no earlier
// delivery had one.
func (s *jobTable) newToken(now int64, id *jobid.ID, how *Taking, fx *Effects) int64 {
	latest, has := s.tokens[*id]
	if !has && !how.Token {
		return 0
	}
	value := max(s.toClusterTime(now), latest.value+1)
	if has && planted.Is(planted.SameToken) {
		value = latest.value
	}
	var tie wire.Tie
	if how.Tie != nil && !id.AtMostOnce() {
		tie = *how.Tie
	}
	s.setToken(id, value, tie, fx)
	return value
}

// setToken notes a token of a job and its tie, unless a later token is known.
func (s *jobTable) setToken(id *jobid.ID, value int64, tie wire.Tie, fx *Effects) {
	isLater := s.raiseToken(id, value)
	isTied := s.mergeTie(id, value, tie)
	if isLater || isTied {
		s.journalToken(id, fx)
	}
}

// raiseToken makes a token the latest one of a job, and returns false if it is not later than the known one.
func (s *jobTable) raiseToken(id *jobid.ID, value int64) bool {
	t, has := s.tokens[*id]
	if value <= t.value {
		return false
	}
	if has {
		s.dropTie(id)
	} else {
		s.used += tokenCost
	}
	t.value = value
	s.tokens[*id] = t
	return true
}

// dropToken forgets the token of a job.
func (s *jobTable) dropToken(id *jobid.ID) {
	if len(s.tokens) == 0 {
		return
	}
	if t, has := s.tokens[*id]; has {
		s.dropTie(id)
		s.moveRecord(&t.recordedIn, 0, int64(record.TokenSize))
		delete(s.tokens, *id)
		s.used -= tokenCost
	}
}

// Outdated reports whether this node knows of a later delivery of a job than that with the token.
func (s *jobTable) Outdated(id *jobid.ID, value int64) bool {
	return s.tokens[*id].value > value && !planted.Is(planted.OldToken)
}

// HasDelivery reports whether a consumer still has the job of a delivery.
func (s *jobTable) HasDelivery(id *jobid.ID, token int64) bool {
	h := s.index.Find(id)
	if h == 0 || s.tokens[*id].value != token {
		return false
	}
	j := s.slots.get(h)
	unannounced := j.state.in(1<<copyQueued|1<<copyDelayed|1<<stateLocating) && s.slots.copies(h).location == locationUnknown
	return j.state.inCluster() == Active || unannounced
}

// journalToken writes the records of a token and its tie.
func (s *jobTable) journalToken(id *jobid.ID, fx *Effects) {
	if s.segment == 0 {
		return
	}
	t := s.tokens[*id]
	s.moveRecord(&t.recordedIn, s.segment, s.tokenRecordSize(id))
	s.tokens[*id] = t
	fx.Journal.Buf = record.AppendToken(fx.Journal.Buf, id, t.value)
	fx.Journal.end()
	if tie := s.tieOf(id); tie != (wire.Tie{}) {
		fx.Journal.Buf = record.AppendTie(fx.Journal.Buf, id, t.value, tie)
		fx.Journal.end()
	}
}

// rewriteToken writes the record of a job's token again if it is in a segment before below. It returns false if the
// record does not fit.
func (s *jobTable) rewriteToken(h, below uint32, fits func(int64) bool, fx *Effects) bool {
	if len(s.tokens) == 0 || !s.slots.has(h) {
		return true
	}
	id := &s.slots.get(h).id
	if t, has := s.tokens[*id]; !has || t.recordedIn >= below {
		return true
	}
	if !fits(s.tokenRecordSize(id)) {
		return false
	}
	s.journalToken(id, fx)
	return true
}

// replayToken reads the record of a token. Its job may come later in the AOF.
func (s *jobTable) replayToken(id *jobid.ID, value int64) {
	t, has := s.tokens[*id]
	if !has {
		s.used += tokenCost
	}
	s.dropTie(id) // if the token has one, that follows
	t.value = max(t.value, value)
	s.moveRecord(&t.recordedIn, s.segment, int64(record.TokenSize))
	s.tokens[*id] = t
}

// settleTokens drops the tokens of jobs that are gone, after the AOF was read.
func (s *jobTable) settleTokens() {
	for id := range s.tokens {
		if !s.lives(&id) {
			s.dropToken(&id)
		}
	}
}
