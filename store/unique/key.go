package unique

import (
	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/jobid"
)

const (
	// MaxKey is the maximum length of a key, in bytes.
	MaxKey = 512
	// MaxKeepers is how many nodes at most keep the key of a job that has ended.
	MaxKeepers = 3

	keyCost = 330 // bytes of memory, besides the key and the name of its queue
)

// Name is a key in its queue.
type Name struct{ Queue, Text string }

// Key is the key of one job.
type Key struct {
	Name
	ID         jobid.ID
	Added      int64  // when the job was added, in milliseconds; 0: not known
	Until      int64  // the key stays taken until then, also without the job; 0: it does not
	Over       bool   // this node has no live copy of the job any more: it is done, or was given away
	HandedOver bool   // the job was handed over: answer "busy" until the time until
	RecordedIn uint32 // the AOF segment with its record, or a later one; 0: none
	next       *Key   // another job with the same key

	older, newer *Key // its neighbours in Table.records

	// These say where the key is kept after its job.
	Ended     bool  // the job has ended at all nodes: it was not only given away
	Copies    uint8 // how many nodes should keep the key then
	Fixed     bool  // Copies does not grow with the default
	Held      uint8 // how many nodes are known to have it, up to MaxKeepers; 0 after a restart
	AtKeepers bool  // it was sent to them
	Attempt   uint8 // in which this node has last sent it while it stops
}

// Cost returns the bytes of memory that a key takes.
func (o *Key) Cost() int64 {
	return keyCost + memory.StringCost(len(o.Queue)) + memory.StringCost(len(o.Text))
}

// MarkEnded notes that the job has ended. It had so many copies.
func (o *Key) MarkEnded(copies uint16) {
	o.Ended, o.Copies = true, uint8(min(max(1, copies), MaxKeepers))
}
