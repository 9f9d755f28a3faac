package aof

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/disqo/disqo/store/unit"
)

// Policy says when written data is synced.
type Policy uint8

const (
	// Always syncs before Commit returns.
	Always Policy = iota
	// EverySec syncs once a second. Commit returns when the data is in the kernel.
	EverySec
	// No leaves syncing to the kernel. Only the seal of a segment is synced.
	No
	// Auto is EverySec, except that Secure syncs before it returns.
	Auto
)

var policies = [...]string{"always", "everysec", "no", "auto"}

// ParsePolicy returns the policy with that name: always, everysec, no or auto.
func ParsePolicy(name string) (Policy, bool) {
	for i, n := range policies {
		if n == name {
			return Policy(i), true
		}
	}
	return 0, false
}

// String returns the name of the policy.
func (p Policy) String() string {
	if int(p) < len(policies) {
		return policies[p]
	}
	return fmt.Sprintf("policy %d", uint8(p))
}

// Options configure an AOF. Dir is required. The zero value of any other field means its default.
type Options struct {
	// FS is the file system. The default is OS().
	FS FS
	// Dir is the directory of the AOF. It is made if it does not exist. Nothing else may write to it.
	Dir string
	// SegmentSize is the size of a segment in bytes, from 4 KiB to 1 GiB. The default is 32 MiB.
	SegmentSize int64
	// Policy is the first sync policy. SetPolicy changes it.
	Policy Policy
	// Above makes Begin number its segments above this number, and above all segments in the directory. So
	// segment numbers that the caller remembers are not used again.
	Above uint32
	// KeepOld makes Image move the segments of older epochs into a subdirectory, as Repair does, instead of
	// removing them.
	KeepOld bool
	// OnSpace is called when the caller should look for segments to drop: when a segment was sealed, when a
	// quarter of the head is used, and when a reservation waits because the disk is full. It must not block
	// and must not call the AOF.
	OnSpace func()
	// Alone reports whether the process serves only writers of this AOF, and no other nodes. It only affects speed. It must
	// not block and must not call the AOF.
	Alone func() bool
	// Now returns the wall time in milliseconds since 1970. It is written to the headers of batches and
	// segments. The default is the system's clock.
	Now func() unit.Millis
	// Salt returns an unpredictable number for each epoch. The default is math/rand/v2, which the system
	// seeds.
	Salt func() uint32
	// Manual starts no goroutines, for simulators and crash tests. Then segments are made inside the calls
	// that need them. Only Commit, Sync, Tick, Drop, Rotate, Image, Off and Close write or sync. Reserve
	// returns ErrBusy where it would wait.
	Manual bool
	// RefuseTorn makes Open return a *TornError instead of cutting a torn end.
	RefuseTorn bool
	// OnFail is called once, when the AOF has failed for good. It runs in its own goroutine and without a
	// lock. If Manual is set, it runs inside the call that failed, and must not call the AOF.
	OnFail func(error)
}

const (
	defaultSegment = 32 << 20
	minSegment     = 4 << 10
	maxSegment     = 1 << 30
)

func (o *Options) setDefaults() error {
	if o.Dir == "" {
		return errors.New("aof: Dir is missing")
	}
	if o.SegmentSize == 0 {
		o.SegmentSize = defaultSegment
	}
	if o.SegmentSize < minSegment || o.SegmentSize > maxSegment {
		return fmt.Errorf("aof: SegmentSize %d is not between %d and %d bytes", o.SegmentSize, minSegment, maxSegment)
	}
	if int(o.Policy) >= len(policies) {
		return fmt.Errorf("aof: Policy: unknown %v", o.Policy)
	}
	if o.FS == nil {
		o.FS = OS()
	}
	if o.Salt == nil {
		o.Salt = rand.Uint32
	}
	if o.Now == nil {
		o.Now = func() unit.Millis { return unit.Millis(time.Now().UnixMilli()) }
	}
	return nil
}
