package table

import (
	"math/bits"

	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Copies has what a shard knows about a job on other nodes: which nodes hold it, and at which node it is queued or
// leased. A job that only this node ever held has none.
type Copies struct {
	// Two bits for each node, by number; Table.wide has the nodes from 64 on. A node with either bit may hold the job.
	// With only the second one, a copy was sent to it; see Table.Sent.
	holders uint64
	pending uint64 // the nodes that do not count as copies; see Table.Pending

	ownership.Knowledge

	actAt  unit.Millis // when the protocol has something to do for the job, milliseconds; 0: never
	sync   uint16      // the number of copies that ADDJOB waits for
	flags  Flags
	tries  uint8 // how often ActAt was moved
	waits  Wait  // why the job waits; see the constants
	gaveTo uint8 // the node that this one has handed the job or its copy over to; see NoteGiven
}

// severalNodes is the value of gaveTo for more than one node, or for a number that does not fit.
const severalNodes = 255

// NoteGiven notes that this node sends the job to a node. No answer says for certain when it has arrived.
func (c *Copies) NoteGiven(to nodeset.Node) {
	if c.GaveToOtherThan(to) {
		to = severalNodes
	}
	c.gaveTo = uint8(min(to, severalNodes))
}

// GaveToOtherThan reports whether this node may have sent the job to another node than this.
func (c *Copies) GaveToOtherThan(node nodeset.Node) bool {
	return c.gaveTo == severalNodes || c.gaveTo != 0 && nodeset.Node(c.gaveTo) != node
}

// Flags is a set of facts about a job with Copies.
type Flags uint16

// The flags.
const (
	flagPresent       Flags = 1 << iota // the job has copies: this is not an empty place
	FlagSpreading                       // this node makes copies until enough nodes hold the job
	FlagExternal                        // this node holds no copy itself
	FlagDraining                        // another node was asked to take over this node's copy
	flagWide                            // Table.wide has more holders
	FlagHandingOver                     // given away by a node that stops, and not yet answered; see Retire
	FlagRepairing                       // with FlagSpreading: a copy was lost; see protocol/repair.go
	FlagDeleted                         // of an acknowledged job: it was deleted or moved to another queue, not done
	FlagHolderUnknown                   // of an acknowledged at-most-once job: it may be at a node that is not among its holders
	FlagLeaseIntact                     // the lease of the latest delivery by this node has not run out here
	FlagDefaultSync                     // see Spec.DefaultSync
	FlagKeepsWaiting                    // see KeepWaiting
	FlagMissedNews                      // a holder has returned without knowing of its end, death or return; see protocol/repair_news.go
)

// Wait is a reason why a job stays in its state.
type Wait uint8

// The reasons. Each comment begins with the state.
const (
	WaitsInStop       Wait = 1 << iota // acknowledged: this node waits for the holders before it stops
	WaitsBeyondTTL                     // acknowledged: its TTL was extended; see expire
	WaitsAfterRelease                  // acknowledged: its removal was withheld, and its timer has not run since Release
	WaitsWithheld                      // acknowledged, while the AOF is read: its removal was withheld
	WaitsForStart                      // in WaitRepl: it had its copies while View.Starting was set
	WaitsToExpire                      // any: its TTL ended while this node was down, and the other holders may know better
)

// FlagsUnsettled has the flags which say that a job is being copied or handed over.
const FlagsUnsettled = FlagSpreading | FlagExternal | FlagDraining | FlagHandingOver | FlagRepairing

// copiesSize is the size of copies in bytes, and what Used counts for them.
const copiesSize = 48

// What Used counts for the entry of an ended job that other holders have yet to hear of, in bytes. A moved job also keeps its new id, in a
// chunk of 32 bytes.
const (
	ReplacedCost = JobCost + copiesSize
	MovedCost    = ReplacedCost + 32
)

// wide has the holders and pending nodes with the numbers from 64 on.
type wide struct{ holders, pending, sent *nodeset.High }

// Copies returns what is known about the other holders of a job, nil if it never had any.
func (s *slots) Copies(h jobid.Handle) *Copies {
	h--
	sl := s.slabs[h/SlabSlots]
	if sl.copies == nil {
		return nil
	}
	if c := &sl.copies[h%SlabSlots]; c.flags&flagPresent != 0 {
		return c
	}
	return nil
}

// AddCopies gives a job copies, if it has none. This node is the only holder then.
func (s *Table) AddCopies(h jobid.Handle) *Copies {
	if c := s.Copies(h); c != nil {
		return c
	}
	sl := s.slots.slabs[(h-1)/SlabSlots]
	if sl.copies == nil {
		sl.copies = new([SlabSlots]Copies)
	}
	c := &sl.copies[(h-1)%SlabSlots]
	j := s.Slot(h)
	*c = Copies{flags: flagPresent, holders: 1 << nodeset.Self, Knowledge: ownership.OfOwnJob(j.state)}
	s.charge(j, copiesSize)
	return c
}

// NoteCommand is called before a client's command changes a job, so that the other holders believe the result.
func (s *Table) NoteCommand(h jobid.Handle) {
	if c := s.Copies(h); c != nil {
		c.OnCommand()
	}
}

// dropCopies forgets the other holders of a job.
func (s *Table) dropCopies(h jobid.Handle) {
	c := s.Copies(h)
	if c == nil {
		return
	}
	if c.flags&flagWide != 0 {
		delete(s.wide, h)
	}
	if len(s.uninformed) > 0 {
		delete(s.uninformed, h)
	}
	*c = Copies{}
	s.charge(s.Slot(h), -copiesSize)
}

// Holders returns the nodes that may hold a job. All of them must hear of its acknowledgement.
func (s *Table) Holders(h jobid.Handle) nodeset.Set {
	holders, _ := s.HoldersAndPending(h)
	return holders
}

// HoldersAndPending returns Holders and Pending with one look-up.
func (s *Table) HoldersAndPending(h jobid.Handle) (holders, pending nodeset.Set) {
	c := s.Copies(h)
	switch {
	case c == nil:
		return nodeset.FromParts(1<<nodeset.Self, nil), nodeset.Set{}
	case c.flags&flagWide == 0:
		return nodeset.FromParts(c.holders|c.pending, nil), nodeset.FromParts(c.pending, nil)
	}
	high := s.wide[h]
	return nodeset.FromParts(c.holders|c.pending, high.holders), nodeset.FromParts(c.pending, high.pending)
}

// IsExternal reports whether this node only looks for holders of a new job, and keeps no copy itself.
func (s *Table) IsExternal(h jobid.Handle) bool {
	c := s.Copies(h)
	return c != nil && c.flags&FlagExternal != 0
}

// Others returns the holders of a job without this node.
func (s *Table) Others(h jobid.Handle) nodeset.Set { return s.Holders(h).Without(nodeset.Self) }

// Pending returns the holders of a job that have not confirmed. They were asked to hold a copy, or said that they have
// none, but one may be on its way. Of an acknowledged job, they may not know that it is acknowledged.
func (s *Table) Pending(h jobid.Handle) nodeset.Set {
	_, pending := s.HoldersAndPending(h)
	return pending
}

// Confirmed returns the holders of a job that are not pending.
func (s *Table) Confirmed(h jobid.Handle) nodeset.Set {
	holders, pending := s.HoldersAndPending(h)
	return holders.Minus(pending)
}

// NumConfirmed returns how many members have confirmed a copy of a job. This node counts unless the job is external.
func (s *Table) NumConfirmed(h jobid.Handle, c *Copies) (n int) {
	if c.flags&flagWide == 0 { // it runs for each copy of each job, and sets would cost several times as much
		known, _ := s.View().Known.Parts()
		replaced, _ := s.View().Replaced.Parts()
		n = bits.OnesCount64(c.holders &^ c.pending & known &^ replaced)
	} else {
		n = s.Confirmed(h).And(s.View().Members()).Len()
	}
	if c.flags&FlagExternal == 0 {
		n++
	}
	return n
}

// Sent returns the pending holders of a job whose answer to a copy is still to come; see protocol/copy_sending.go.
func (s *Table) Sent(h jobid.Handle) nodeset.Set {
	c := s.Copies(h)
	if c == nil {
		return nodeset.Set{}
	}
	return nodeset.FromParts(c.pending&^c.holders, s.wideOf(h, c).sent)
}

// SetSent sets what sent returns. It ignores nodes that are not pending.
func (s *Table) SetSent(h jobid.Handle, to nodeset.Set) {
	c := s.Copies(h)
	if c == nil {
		return
	}
	low, _ := to.Parts()
	c.holders = (c.holders | c.pending) &^ (low & c.pending)
	if c.flags&flagWide != 0 {
		w := s.wide[h]
		_, w.sent = to.And(s.Pending(h)).Parts()
		s.wide[h] = w
	}
}

// wideOf returns the holders of a job with high numbers. Few jobs have any, and looking into the map takes time.
func (s *Table) wideOf(h jobid.Handle, c *Copies) wide {
	if c.flags&flagWide == 0 {
		return wide{}
	}
	return s.wide[h]
}

func (s *Table) setWide(h jobid.Handle, c *Copies, w wide) {
	if w.holders == nil {
		if c.flags&flagWide != 0 {
			delete(s.wide, h)
			c.flags &^= flagWide
		}
		return
	}
	if s.wide == nil {
		s.wide = map[jobid.Handle]wide{}
	}
	s.wide[h] = w
	c.flags |= flagWide
}

// StoreHolders sets the holders of a job, and those of them that are pending. A node that stays pending keeps its place in Sent.
func (s *Table) StoreHolders(h jobid.Handle, c *Copies, holders, pending nodeset.Set) {
	lowHolders, highHolders := holders.Parts()
	lowPending, highPending := pending.Parts()
	sent := c.pending &^ c.holders & lowPending
	c.holders = lowHolders &^ sent
	c.pending = lowPending
	if highHolders != nil || c.flags&flagWide != 0 {
		_, highSent := nodeset.FromParts(0, s.wideOf(h, c).sent).And(pending).Parts()
		s.setWide(h, c, wide{holders: highHolders, pending: highPending, sent: highSent})
	}
}

// ProbableHolders returns the nodes that have confirmed a copy of a job, or were sent one by this node.
func (s *Table) ProbableHolders(h jobid.Handle) nodeset.Set {
	c := s.Copies(h)
	switch {
	case c == nil:
		return nodeset.Set{}
	case c.gaveTo == severalNodes:
		return s.Holders(h)
	}
	return s.Confirmed(h).Or(s.Sent(h)).With(nodeset.Node(c.gaveTo)).And(s.Holders(h))
}
