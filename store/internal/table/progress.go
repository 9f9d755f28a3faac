package table

import "github.com/disqo/disqo/store/unit"

// Copies also has the progress of the work that this node does for a job: making copies, giving its own copy away, or collecting the
// confirmations of an acknowledgement. These share ActAt and Tries. ActAt may change only while the timer of the job is stopped.

// triesCounted is where the counts of attempts stop, and with them the pauses between two attempts.
const triesCounted = 10

// Is reports whether the job has any of the flags.
func (c *Copies) Is(flags Flags) bool { return c.flags&flags != 0 }

// Mark sets flags.
func (c *Copies) Mark(flags Flags) { c.flags |= flags }

// Unmark clears flags.
func (c *Copies) Unmark(flags Flags) { c.flags &^= flags }

// Waits reports whether the job waits for this reason.
func (c *Copies) Waits(why Wait) bool { return c.waits&why != 0 }

// BeginWait adds a reason why the job waits.
func (c *Copies) BeginWait(why Wait) { c.waits |= why }

// EndWait undoes BeginWait.
func (c *Copies) EndWait(why Wait) { c.waits &^= why }

// ActAt returns when the protocol has something to do for the job, or 0 for never.
func (c *Copies) ActAt() unit.Millis { return c.actAt }

// Schedule sets ActAt. The timer of the job must be stopped.
func (c *Copies) Schedule(at unit.Millis) { c.actAt = at }

// Tries returns how often this node has tried to reach the other holders, up to 10.
func (c *Copies) Tries() uint8 { return c.tries }

// CountTry adds one to Tries.
func (c *Copies) CountTry() { c.tries = min(c.tries+1, triesCounted) }

// LimitTries forgets all tries but n.
func (c *Copies) LimitTries(n uint8) { c.tries = min(c.tries, n) }

// Sync returns the number of copies that the producer waits for.
func (c *Copies) Sync() uint16 { return c.sync & syncCount }

// RequireCopies sets Sync.
func (c *Copies) RequireCopies(n uint16) { c.sync = c.sync&^syncCount | min(n, syncCount) }

// The bits of Copies.sync. No cluster has so many nodes that the count needs all.
const (
	syncCount       = 1<<14 - 1
	syncProvisional = 1 << 14
	syncReserve     = 1 << 15
)

// BecomeProvisional lets the origin of a new job recall this copy; see protocol/copy_recall.go.
func (c *Copies) BecomeProvisional() { c.sync |= syncProvisional }

// BecomeFirm undoes BecomeProvisional.
func (c *Copies) BecomeFirm() { c.sync &^= syncProvisional }

// IsProvisional reports whether BecomeProvisional applies.
func (c *Copies) IsProvisional() bool { return c.sync&syncProvisional != 0 }

// UseReserve lets full nodes hold the copies of a new job, until EndSpreading.
func (c *Copies) UseReserve() { c.sync |= syncReserve }

// UsesReserve reports whether UseReserve applies.
func (c *Copies) UsesReserve() bool { return c.sync&syncReserve != 0 }

// StartRepair begins to replace lost copies at once.
func (c *Copies) StartRepair(now unit.Millis) {
	c.Mark(FlagSpreading | FlagRepairing)
	c.tries = 0
	c.actAt = now
}

// EndSpreading stops making copies, for a new job or for a repair.
func (c *Copies) EndSpreading() {
	c.Unmark(FlagSpreading | FlagRepairing)
	c.sync &^= syncReserve
	c.actAt = 0
}

// StartDrain notes that another node was asked to take over this node's copy.
func (c *Copies) StartDrain(deadline unit.Millis) {
	c.Mark(FlagDraining)
	c.actAt = deadline
}

// CancelDrain stops waiting for the answer to StartDrain.
func (c *Copies) CancelDrain() {
	c.Unmark(FlagDraining)
	c.actAt = 0
}

// StartCollecting ends all other work for a job that was acknowledged or moved. Only its holders have yet to confirm that.
func (c *Copies) StartCollecting(now, retryAt unit.Millis, moved bool) {
	c.flags &= flagPresent | flagWide | FlagExternal | FlagDeleted
	if moved {
		c.Mark(FlagDeleted)
	}
	c.waits = 0
	c.tries = 0
	c.actAt = retryAt
	c.OnEnd(now)
}

// ResumeCollecting lets the timer tell the holders at once of a removal that was withheld.
func (c *Copies) ResumeCollecting(now unit.Millis) {
	c.BeginWait(WaitsAfterRelease)
	c.tries = 0
	c.actAt = now
}
