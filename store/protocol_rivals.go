package store

import "github.com/disqo/disqo/store/planted"

// Nodes that could not be asked may have a job with the same key. The node that has the job in its queue or at a consumer
// asks them when there is a link to them. It asks all others too, because such a job may have moved by then. If one of them
// also has a job with the key, one of the two is removed, unless consumers have got both.
//
// Only an answer removes a job. A question may be old when it arrives: its job may have been done since, and the other
// one added after that. So a node whose job would have to go asks back.
//
// Holders may disagree on whether a consumer has got a job. Then each of two jobs can beat the other one. So removing is no
// acknowledgement: each holder decides for its own copy, and one that a consumer may have got stays.

// rival is one of two jobs with the same key.
type rival struct {
	id    ID
	begun bool // a consumer has got it
}

// beats reports whether r stays and o is removed. A job that is delivered until it is done beats one that comes once at
// most, and a long TTL beats a short one: so the work is not lost with the job that stays.
func (r rival) beats(o rival) bool {
	switch once, ttl := r.id.AtMostOnce(), r.id.ttlMinutes(); {
	case r.begun != o.begun:
		return r.begun
	case r.begun:
		return false
	case planted.Is(planted.BothRemoved):
		return true
	case once != o.id.AtMostOnce():
		return !once
	case ttl != o.id.ttlMinutes():
		return ttl > o.id.ttlMinutes()
	}
	return compareIDs(r.id, o.id) < 0
}

// rival returns a job that this node has in its queue, delayed or at a consumer. ok is false for other jobs: what this
// node knows about them may be old.
func (s *protocol) rival(o *keyOwner) (r rival, ok bool) {
	h := s.index.find(&o.id)
	if o.over || h == 0 {
		return r, false
	}
	j, c := s.slots.get(h), s.slots.copies(h)
	here := s.leased(h, j, c)
	switch s.class(h) {
	case ClassQueued, ClassDelayed:
		here = true
	case ClassWaiting, ClassDead:
		here = false
	}
	return rival{o.id, j.begun()}, here
}

// begun reports whether a consumer may have got a job.
func (j *slot) begun() bool { return j.flags&flagDelivered != 0 || j.nacks > 0 || j.extra > 0 }

// dropBeaten drops the copy of a job because another job has its key, and tells the other holders. It reports false if the
// copy must stay.
func (s *protocol) dropBeaten(now int64, h uint32, fx *Effects) bool {
	j := s.slots.get(h)
	if j.state != Queued && j.state != Active || j.begun() {
		return false
	}
	s.noteDeleted(now, h, fx)
	s.freeKey(&j.id, fx)
	if j.state == Queued {
		s.takeFromQueue(now, h, j)
	}
	s.send(now, s.others(h), true, &Message{Kind: MsgDropped, Flags: FlagBeaten, ID: j.id}, fx)
	s.drop(now, h, fx)
	return true
}

// meetRival compares the jobs of this node with one of another node that has the same key.
func (s *protocol) meetRival(now int64, from uint16, name keyName, his rival, answer *Message, fx *Effects) {
	if c := s.claims.first[name]; c != nil && c.stage == claimAsks {
		s.postponeClaim(now, c)
	}
	for o := s.keys.byName[name]; o != nil; o = o.next {
		mine, here := s.rival(o)
		switch {
		case o.over || o.id == his.id:
		case !here: // perhaps no node has it in its queue. If this one queues it later, his job may be at any node
			s.setUnasked(o, o.unasked.Or(s.view.Known))
		case mine.beats(his):
			answer.Flags |= FlagTaken
			answer.Origin = o.id
			if mine.begun {
				answer.Flags |= FlagBegun
			}
		case his.beats(mine):
			answer.Flags |= FlagBusy // he keeps asking until that is settled
			s.askRival(now, o, mine, SetOf(from), fx)
		}
	}
}

// onRival is called when a node has answered that could not be asked before the job was added.
func (s *protocol) onRival(now int64, from uint16, m *Message, fx *Effects) {
	o := s.keys.byID[m.ID]
	if o == nil {
		return
	}
	if m.Flags&FlagBusy == 0 {
		s.setUnasked(o, o.unasked.Without(from))
	}
	mine, here := s.rival(o)
	his := rival{m.Origin, m.Flags&FlagBegun != 0}
	switch {
	case m.Flags&FlagTaken == 0 || o.over:
	case !here: // ask again if the job is queued here later
		s.setUnasked(o, o.unasked.With(from))
	case his.beats(mine):
		s.dropBeaten(now, s.index.find(&o.id), fx)
	case mine.beats(his): // a consumer has got this job since the node was asked
		s.setUnasked(o, o.unasked.With(from))
		s.askRival(now, o, mine, SetOf(from), fx)
	}
}

// askRival asks nodes whether they have another job with the key of one that was added.
func (s *protocol) askRival(now int64, o *keyOwner, mine rival, to Set, fx *Effects) {
	flags := uint8(FlagAdded)
	if mine.begun {
		flags |= FlagBegun
	}
	s.send(now, to, false, &Message{Kind: MsgClaim, Flags: flags, ID: o.id, Queue: []byte(o.queue), Key: o.key}, fx)
}

// askUnasked goes on with asking nodes that could not be asked before.
func (s *protocol) askUnasked(now int64, fx *Effects) {
	left, all := askBatch, s.claimable()
	s.keys.unasked.Ascend(&keyOwner{id: s.claims.askPos}, func(o *keyOwner) bool {
		if left--; left < 0 {
			s.claims.askPos = o.id
			return false
		}
		if mine, here := s.rival(o); here && !o.unasked.And(all).Empty() {
			s.askRival(now, o, mine, all, fx)
			left = max(0, left-all.Len()+1)
			s.claims.found = true
		}
		return true
	})
	switch {
	case left < 0:
		s.keys.askAt = now + askPause
		return
	case s.claims.found:
		s.keys.askAt = now + askAgain
	default:
		s.keys.askAt = maxTime
	}
	s.claims.askPos, s.claims.found = ID{}, false
}
