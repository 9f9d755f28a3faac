// Package pace spreads messages over time. One command can delete, kick or resume a million jobs, and each needs messages to its other
// holders. Sent at once, they would overflow the links, and so would each repetition. So beyond a burst, these jobs take turns.
package pace

import "github.com/disqo/disqo/store/unit"

// The limits.
const (
	Burst = 16 << 10 // jobs of a shard whose holders are told at once
	Step  = 40       // microseconds between two further ones: 25,000 a second
)

// Pace spreads work over time. Its times are in microseconds.
type Pace struct {
	spent int64 // the work so far has used up the time until then
	last  int64 // the latest turn that was given out
}

// Turn returns when a job may go on, in milliseconds. If that is later than now, it must ask again then.
func (p *Pace) Turn(now unit.Millis) unit.Millis {
	micros := int64(now * 1000)
	p.spent = max(p.spent, micros-Burst*Step)
	if p.spent < micros {
		p.spent += Step
		return now
	}
	p.last = max(p.last, micros) + Step
	return unit.Millis(p.last/1000 + 1)
}
