package store

// Receive does what a message of another node says. It keeps no reference to m. An error says why this node did not
// take a job: ErrPaused, ErrFull or ErrTooManyQueues.
func (s *Shard) Receive(now int64, from uint16, m *Message, fx *Effects) (err error) {
	if m.Kind == MsgYourJob {
		s.endRequestTo(m.Job.Queue, from)
	}
	if m.Token != 0 && m.Kind != MsgSetAck && m.Kind != MsgSchedule {
		s.setToken(&m.ID, m.Token, fx)
		defer func() {
			if !s.lives(&m.ID) {
				s.dropToken(&m.ID)
			}
		}()
	}
	if m.Flags&FlagVoid != 0 && (m.Kind == MsgSetAck || m.Kind == MsgDelJob) {
		s.freeKey(&m.ID, fx)
	}
	if m.Job != nil && (m.Key != "" || s.keys.byID[m.ID] != nil) {
		s.hearKey(now, m, fx) // the job may leave at once, and its key with it
		defer func() {
			if !s.lives(&m.ID) {
				s.endKey(&m.ID, s.index.find(&m.ID) == 0)
			}
		}()
	}
	if !s.matchGeneration(now, from, m, fx) {
		return nil
	}
	switch m.Kind {
	case MsgReplJob:
		if err = s.onReplJob(now, from, m, fx); err != nil {
			s.Refuse(now, from, m, fx)
		}
	case MsgGotJob:
		s.onGotJob(now, from, m, fx)
	case MsgEnqueue:
		s.onEnqueue(now, m, fx)
	case MsgWillQueue:
		s.onWillQueue(now, from, m, fx)
	case MsgAbsent:
		s.onAbsent(now, from, m, fx)
	case MsgSurplus:
		s.onSurplus(now, from, m, fx)
	case MsgQueued, MsgLeased, MsgWorking:
		s.onStatement(now, from, m, fx)
	case MsgSetAck:
		s.onSetAck(now, from, m, fx)
	case MsgGotAck:
		s.onGotAck(now, from, m, fx)
	case MsgDelJob:
		s.onDelJob(now, from, m, fx)
	case MsgDropped:
		s.onDropped(now, from, m, fx)
	case MsgHolders:
		if h := s.index.find(&m.ID); h != 0 {
			s.onHolders(now, h, from, m, fx)
		} else if m.Flags&FlagCheck != 0 {
			answer := &Message{Kind: MsgDropped, Flags: FlagCheck, ID: m.ID}
			if !s.view.Complete {
				answer.Flags |= FlagForgetful
			}
			s.send(now, SetOf(from), true, answer, fx)
		}
	case MsgNeedJobs:
		s.onNeedJobs(now, from, m, fx)
	case MsgYourJob:
		if err = s.onYourJob(now, from, m, fx); err != nil {
			s.Refuse(now, from, m, fx)
			s.leaveTo(now, from, m, fx)
		}
	case MsgRefused:
		s.onRefused(now, from, m, fx)
	case MsgUpdate:
		s.onUpdate(now, from, m, fx)
	case MsgGotUpdate:
		s.onGotUpdate(now, from, m, fx)
	case MsgPause:
		if err = s.onPause(now, m, fx); err != nil {
			s.noteMissed(from)
		}
	case MsgClaim:
		s.onClaim(now, from, m, fx)
	case MsgClaimed:
		s.onClaimed(now, from, m, fx)
	case MsgWatch:
		s.onWatch(now, from, &m.ID, fx)
	case MsgEnded:
		s.onEnded(now, from, m, fx)
	case MsgSchedule:
		s.onSchedule(now, m, fx)
	}
	return err
}

// Refuse is called for a message that this node has no memory or disk space for. If it brings a job, the sender gets an
// answer. Refuse writes nothing to the log.
func (s *Shard) Refuse(now int64, from uint16, m *Message, fx *Effects) {
	known := s.index.find(&m.ID) != 0
	switch {
	case m.Kind == MsgNeedJobs && m.Flags&FlagWaiting != 0:
		s.dropDemand(from, demandKey(string(m.Queue)))
		s.noteDemand(string(m.Queue), need{from, m.Flags&FlagPolls != 0})
	case m.Kind == MsgYourJob:
		var flags uint8
		if known {
			flags = FlagKnown
		}
		s.endRequestTo(m.Job.Queue, from)
		s.refuseImport(now, m.Job.Queue)
		s.send(now, SetOf(from), false, &Message{Kind: MsgRefused, Flags: flags, ID: m.ID, Turn: m.Turn}, fx)
	case m.Kind == MsgPause, m.Kind == MsgSchedule:
		s.noteMissed(from)
	case m.Kind == MsgWatch:
		s.onWatch(now, from, &m.ID, fx)
	case m.Kind == MsgEnded:
		s.onEnded(now, from, m, fx)
	case m.Kind != MsgReplJob:
	case known:
		_ = s.onReplJob(now, from, m, fx) // the copy is here already
	default:
		s.send(now, SetOf(from), false, &Message{Kind: MsgDropped, ID: m.ID}, fx)
	}
}

// Hash returns the hash16 of the shard that a message concerns.
func (m *Message) Hash() uint16 {
	if m.Kind == MsgNeedJobs || m.Kind == MsgPause || m.Kind == MsgPurge || m.Kind == MsgSchedule {
		return Hash16(m.Queue)
	}
	return m.ID.Hash()
}
