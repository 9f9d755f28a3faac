package wire

import "github.com/disqo/disqo/store/unit"

// Pause has the latest PAUSE bcast and the latest pause-tube of a queue; see settings.Queue.
//
// The amount, time and stamp of its packet have the joint effect of the two pauses.
type Pause struct {
	Queue  []byte
	State  uint8       // of PAUSE: a model.Pause
	At     unit.Millis // of PAUSE: milliseconds, by the clock of the node that got the command
	For    uint32      // of pause-tube: seconds
	TubeAt unit.Millis // of pause-tube: milliseconds of the cluster's time
}

// PauseOut is the bit of Pause.State that stops deliveries.
const PauseOut = 1 << 1

// pauseHasBoth says that serial, number and other id have the two pauses, because their joint effect does not tell them.
const pauseHasBoth = 1 << 0

func (m *Pause) pack() packet {
	p := packet{kind: KindPause, name: m.Queue, amount: uint32(m.State), time: m.At}
	if m.State&PauseOut == 0 && m.TubeAt >= m.At {
		p.amount = uint32(m.State | bit(m.For != 0, PauseOut))
		p.time = m.TubeAt
		p.stamp = unit.Millis(m.For)
	}
	if joint := p.pause(); joint.At != m.At || joint.TubeAt != m.TubeAt || joint.For != m.For {
		p.flags = pauseHasBoth
		p.parts = partNumber | partOtherID
		p.serial = m.State
		p.number = m.For
		le.PutUint64(p.otherID[:], uint64(m.At))
		le.PutUint64(p.otherID[8:], uint64(m.TubeAt))
	}
	return p
}

func (p *packet) pause() *Pause {
	at := unit.Millis(le.Uint64(p.otherID[:]))
	tubeAt := unit.Millis(le.Uint64(p.otherID[8:]))
	if p.has(pauseHasBoth) && ValidTime(at) && ValidTime(tubeAt) {
		return &Pause{Queue: p.name, State: p.serial, At: at, For: p.number, TubeAt: tubeAt}
	}
	return &Pause{Queue: p.name, State: uint8(p.amount) &^ bit(p.stamp != 0, PauseOut), At: p.time, For: uint32(p.stamp), TubeAt: p.time}
}
