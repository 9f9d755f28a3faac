package clock

import (
	"sync/atomic"
	"time"
)

// Clock tells a node the time. If a field is nil, the clock of this machine is used.
type Clock struct {
	// Now returns the node's time, in milliseconds since the epoch. It does not jump when somebody sets the system's
	// clock, so leases, delays and TTLs keep their length.
	Now func() int64
	// System returns the time of the system's clock, in milliseconds since the epoch.
	System func() int64
	// Boot returns an id for the machine's last start, and how many milliseconds ago it was. The time includes sleep of
	// the machine. Both are zero if this is unknown.
	Boot func() (id [16]byte, up int64)
}

// Fill sets the fields that are nil. If the caller sets Now, the clock of the machine is not used at all.
func (c *Clock) Fill() {
	if c.Now == nil {
		*c = OfMachine(asleep)
		c.Boot = bootTime
	}
	if c.System == nil {
		c.System = c.Now
	}
	if c.Boot == nil {
		c.Boot = func() (id [16]byte, up int64) { return id, 0 }
	}
}

// minSleep is the shortest sleep of the machine that is noticed, in milliseconds. Shorter ones may be measuring errors,
// because two clocks are not read at the same moment.
const minSleep = 20

// machineClock starts with the system's time. It continues at the same pace, also while the machine sleeps.
type machineClock struct {
	start       time.Time
	startMS     int64
	asleep      func() int64 // how long the machine has slept since its start, ms; Go's clock stops while it sleeps
	sleptBefore int64        // part of that before the clock was made
	slept       atomic.Int64 // part of that since then
}

// OfMachine returns the clock of this machine, without Boot. asleep returns how long the machine has slept since its start, in milliseconds.
func OfMachine(asleep func() int64) Clock {
	start := time.Now()
	m := &machineClock{start: start, startMS: start.UnixMilli(), asleep: asleep, sleptBefore: asleep()}
	return Clock{Now: m.now, System: m.system}
}

func (m *machineClock) now() int64 {
	return m.startMS + time.Since(m.start).Milliseconds() + m.slept.Load()
}

// system returns the system's time. It also notices if the machine has slept. This needs system calls, and now is
// called too often for them.
func (m *machineClock) system() int64 {
	if slept := m.asleep() - m.sleptBefore; slept > m.slept.Load()+minSleep {
		m.slept.Store(slept)
	}
	return time.Now().Round(0).UnixMilli()
}
