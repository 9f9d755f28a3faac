package table

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unit"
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
	isOwn      bool   // this process has made the delivery
}

// tokenCost is what Used counts for a token, in bytes.
const tokenCost = 64

// NewToken returns the token of a delivery that begins now. It returns 0 if the consumer wants none, and no earlier
// delivery had one.
func (s *Table) NewToken(now unit.Millis, id *jobid.ID, how *model.FetchOptions, fx *model.Effects) int64 {
	latest, has := s.tokens[*id]
	if !has && !how.Token {
		return 0
	}
	value := int64(max(s.ToClusterTime(now), unit.Millis(latest.value+1)))
	if has && planted.Is(planted.SameToken) {
		value = latest.value
	}
	var tie wire.Tie
	if how.Tie != nil && !id.AtMostOnce() {
		tie = *how.Tie
	}
	s.raiseToken(id, jobToken{value: value, isOwn: true})
	s.mergeTie(id, value, tie)
	s.journalToken(id, fx)
	return value
}

// SetToken notes a token of a job and its tie, unless a later token is known.
func (s *Table) SetToken(id *jobid.ID, value int64, tie wire.Tie, fx *model.Effects) {
	isLater := s.raiseToken(id, jobToken{value: value})
	isTied := s.mergeTie(id, value, tie)
	if isLater || isTied {
		s.journalToken(id, fx)
	}
}

// raiseToken makes a token the latest one of a job, and returns false if it is not later than the known one.
func (s *Table) raiseToken(id *jobid.ID, next jobToken) bool {
	t, has := s.tokens[*id]
	if next.value <= t.value {
		return false
	}
	if has {
		s.DropTie(id)
	} else {
		s.accountExtra(tokenCost)
	}
	if s.HasProgress() {
		s.dropProgress(s.index.Find(id))
	}
	next.recordedIn = t.recordedIn
	s.tokens[*id] = next
	return true
}

// DropToken forgets the token of a job.
func (s *Table) DropToken(id *jobid.ID) {
	if len(s.tokens) == 0 {
		return
	}
	if t, has := s.tokens[*id]; has {
		s.DropTie(id)
		s.MoveRecord(&t.recordedIn, 0, int64(record.TokenSize))
		delete(s.tokens, *id)
		s.accountExtra(-tokenCost)
	}
}

// Outdated reports whether this node knows of a later delivery of a job than that with the token.
func (s *Table) Outdated(id *jobid.ID, value int64) bool {
	return s.tokens[*id].value > value && !planted.Is(planted.OldToken)
}

// HasDelivery reports whether a consumer still has the job of a delivery.
func (s *Table) HasDelivery(id *jobid.ID, token int64) bool {
	h := s.index.Find(id)
	if h == 0 || s.tokens[*id].value != token {
		return false
	}
	j := s.Slot(h)
	unannounced := j.state.In(1<<jobstate.CopyQueued|1<<jobstate.CopyDelayed|1<<jobstate.Locating) && s.Copies(h).Location() == ownership.Unknown
	return j.state.InCluster() == model.Active || unannounced
}

// journalToken writes the records of a token and its tie.
func (s *Table) journalToken(id *jobid.ID, fx *model.Effects) {
	if s.segment == 0 {
		return
	}
	t := s.tokens[*id]
	s.MoveRecord(&t.recordedIn, s.segment, s.tokenRecordSize(id))
	s.tokens[*id] = t
	fx.Journal.Buf = record.AppendToken(fx.Journal.Buf, id, t.value)
	fx.Journal.End()
	if tie := s.TieOf(id); tie != (wire.Tie{}) {
		fx.Journal.Buf = record.AppendTie(fx.Journal.Buf, id, t.value, tie)
		fx.Journal.End()
	}
}

// rewriteToken writes the record of a job's token again if it is in a segment before r.Below. It returns false if the
// record does not fit.
func (s *Table) rewriteToken(h jobid.Handle, r *RewriteStep) bool {
	if len(s.tokens) == 0 || !s.InUse(h) {
		return true
	}
	id := &s.Slot(h).id
	if t, has := s.tokens[*id]; !has || t.recordedIn >= r.Below {
		return true
	}
	if !r.Fits(s.tokenRecordSize(id)) {
		return false
	}
	s.journalToken(id, r.Effects)
	return true
}

// replayToken reads the record of a token. Its job may come later in the AOF.
func (s *Table) replayToken(id *jobid.ID, value int64) {
	t, has := s.tokens[*id]
	if !has {
		s.accountExtra(tokenCost)
	}
	s.DropTie(id) // if the token has one, that follows
	t.value = max(t.value, value)
	s.MoveRecord(&t.recordedIn, s.segment, int64(record.TokenSize))
	s.tokens[*id] = t
}

// settleTokens drops the tokens of jobs that are gone, after the AOF was read.
func (s *Table) settleTokens() {
	for id := range s.tokens {
		if !s.Lives(&id) {
			s.DropToken(&id)
		}
	}
}

// TokenOf returns the latest token of a job, or 0.
func (s *Table) TokenOf(id jobid.ID) int64 { return s.tokens[id].value }

// HasTokens reports whether any job has a token.
func (s *Table) HasTokens() bool { return len(s.tokens) > 0 }
