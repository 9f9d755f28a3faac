package table

import (
	"encoding/binary"
	"slices"

	"github.com/disqo/disqo/store/jobid"
)

// Deliveries remembers the last deliveriesMax deliveries that were added. The zero value is empty. An entry has 60
// random bits of the job's id and the 4 bits of the delivery's number.
type Deliveries struct {
	ring []uint64
	next int // the place of the next entry, once the ring is full
}

// The bounds of Deliveries.
const (
	deliveriesMax = 1024
	SeqMask       = 1<<4 - 1 // the highest Slot.DeliverySeq
)

func deliveryKey(id *jobid.ID) uint64 { return binary.LittleEndian.Uint64(id[8:]) &^ SeqMask }

// Add remembers a delivery of a job. seq is Slot.DeliverySeq.
func (d *Deliveries) Add(id *jobid.ID, seq uint8) {
	entry := deliveryKey(id) | uint64(seq&SeqMask)
	if len(d.ring) < deliveriesMax {
		d.ring = append(d.ring, entry)
		return
	}
	d.ring[d.next] = entry
	d.next = (d.next + 1) % deliveriesMax
}

// Latest returns the DeliverySeq of the latest remembered delivery of a job.
func (d *Deliveries) Latest(id *jobid.ID) (seq uint8, ok bool) {
	key := deliveryKey(id)
	for i := range d.ring {
		at := (d.next + len(d.ring) - 1 - i) % len(d.ring)
		if entry := d.ring[at]; entry&^SeqMask == key {
			return uint8(entry & SeqMask), true
		}
	}
	return 0, false
}

// has reports whether a delivery is remembered.
func (d *Deliveries) has(id *jobid.ID, seq uint8) bool {
	entry := deliveryKey(id) | uint64(seq&SeqMask)
	return slices.Contains(d.ring, entry)
}
