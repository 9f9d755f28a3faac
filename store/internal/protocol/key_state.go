package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Each holder of a job knows its key. This file says what a node knows of a key, and keeps that in step with its jobs.

// receiptWait is how long an at-most-once job that is between two nodes holds up claims for its key, in milliseconds. After that, the other
// node has failed or speaks for the job itself.
const receiptWait = 5000

// keyState returns what this node knows about a key, without the job but.
func (s *Shard) keyState(now unit.Millis, name unique.Name, but jobid.ID) (k unique.Answers) {
	var latest unit.Millis
	for o := s.Table.Keys().Named(name); o != nil; o = s.Table.Keys().Next(o) {
		switch {
		case o.ID == but, o.Over && o.Until <= now && s.Table.Handle(&o.ID) == 0:
		case o.Over && o.Until <= now, s.Queues.HasRemovals() && s.Queues.IsDetached(s.Table.Handle(&o.ID)):
			k.Done = append(k.Done, o.ID)
		case o.HandedOver && o.Over:
			k.Busy = true
		case s.Table.Is(&o.ID, jobstate.WaitRepl): // if its producer gives up, the job is removed
			k.Busy = true
		case o.Until > now:
			if k.Kept == nil || o.Added > latest { // this node may not know that the earlier one was deleted
				k.Kept = []jobid.ID{o.ID}
				latest = o.Added
			}
			if s.Table.Lives(&o.ID) { // it has the key also if the latest one turns out to be deleted
				k.Taken = append(k.Taken, o.ID)
			}
		case s.Table.Lives(&o.ID) && s.diedOfExpiry(s.Table.Handle(&o.ID)): // only FOR has kept the key beyond the TTL
		case s.Table.Lives(&o.ID) && s.Table.HandedOver(s.Table.Handle(&o.ID)): // its receiver may have done it, and does not tell this node
			k.Busy = k.Busy || now < s.Table.HandedOverAt(s.Table.Handle(&o.ID))+receiptWait
		default:
			k.Taken = append(k.Taken, o.ID)
		}
	}
	k.Quiet = len(k.Done) == 0 && len(s.orphanAcks) == 0 && s.recentEnds.IsQuiet(now, name.Text)
	return k
}

// deleted reports whether this node knows that a job was deleted. Then it has no key any more.
func (s *Shard) deleted(id *jobid.ID) bool {
	return s.Table.Is(id, jobstate.Acked) && s.Table.Keys().Of(*id) == nil
}

// mayBeAcked reports whether this node has an acknowledgement with a token for a job that it does not know. Only a holder
// can say whether that token is outdated. One that is withheld counts as valid: no holder hears of it before the new job is added.
func (s *Shard) mayBeAcked(id jobid.ID) bool {
	o := s.orphanAcks[id]
	return o != nil && o.token != 0 && !s.Table.IsWithheld(&id)
}

// addClaimed adds a job whose key is free.
func (s *Shard) addClaimed(now unit.Millis, spec *model.Spec, name unique.Name, fx *model.Effects) (waits bool, err error) {
	if spec.OnlyAsks {
		return false, nil
	}
	until := unit.Millis(0)
	if planted.Is(planted.KeptKey) {
		spec.For = 120
	}
	if spec.For > 0 {
		until = now + unit.Millis(spec.For)*1000
	}
	s.Table.SetKey(&spec.ID, name, s.Table.ToClusterTime(now), until, fx) // the copies of the job need it
	if spec.Restored != nil {
		waits, err = s.addRestored(now, spec, fx)
	} else {
		waits, err = s.addPlain(now, spec, fx)
	}
	if err != nil {
		s.Table.FreeKey(&spec.ID, fx)
	}
	return waits, err
}

// withKey calls take, which handles a copy from another node, and notes the key of its job before. take may deliver the job
// or hand it on at once, and then needs the key.
func (s *Shard) withKey(now unit.Millis, m *wire.Copy, fx *model.Effects, take func() error) error {
	name := unique.Name{Queue: m.Job.Queue, Text: m.Key}
	until := unit.Millis(0)
	o := s.Table.Keys().Of(m.ID)
	justLeft := o != nil && o.HandedOver
	if m.Key == "" {
		if o == nil {
			return take()
		}
		name = o.Name()
	}
	if m.KeyLeft > 0 {
		until = min(now+m.KeyLeft, model.MaxTime-1)
	}
	s.Table.SetKey(&m.ID, name, max(m.Job.Pushed, (m.Job.Created+m.Job.HeadStart).Millis()), until, fx)
	err := take()
	if s.Table.Lives(&m.ID) {
		return err
	}
	refused := s.Table.Handle(&m.ID) == 0
	if refused && o == nil && err != nil { // this node would not hear if the job is deleted
		s.Table.FreeKey(&m.ID, fx)
	}
	if refused && justLeft {
		s.Table.HandOverKey(now, &m.ID)
	}
	s.Table.EndKey(&m.ID, refused)
	return err
}

// noteForgotten is called before this node forgets a job.
func (s *Shard) noteForgotten(now unit.Millis, id *jobid.ID) {
	if s.Table.View().Known.Empty() {
		return
	}
	s.notePastElement(now, id)
	if o := s.Table.Keys().Of(*id); o != nil {
		s.recentEnds.Note(now, o.Text)
	}
}
