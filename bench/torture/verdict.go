package torture

import "slices"

// sampleMax is the most examples that are kept for each kind of fault.
const sampleMax = 20

// Fault is a job for which something went wrong.
type Fault struct {
	Number uint64 `json:"number"` // number of the job in this run
	ID     string `json:"id,omitempty"`
	Why    string `json:"why,omitempty"`
}

// Faults has the number of faults of one kind, and the first of them.
type Faults struct {
	Count  int     `json:"count"`
	Sample []Fault `json:"sample,omitempty"`
}

func (f *Faults) add(n uint64, id, why string) {
	f.Count++
	if len(f.Sample) < sampleMax {
		f.Sample = append(f.Sample, Fault{n, id, why})
	}
}

// Verdict is the result of a Checker.
type Verdict struct {
	Sent       int `json:"sent"`       // jobs sent
	Added      int `json:"added"`      // ADDJOBs that returned an id
	Refused    int `json:"refused"`    // ADDJOBs that returned an error
	Unknown    int `json:"unknown"`    // ADDJOBs without a reply
	Recovered  int `json:"recovered"`  // jobs among Unknown that were delivered later
	Delivered  int `json:"delivered"`  // deliveries of all jobs
	Duplicates int `json:"duplicates"` // deliveries of a job after its first
	Acked      int `json:"acked"`      // jobs whose ACKJOB got a reply
	Spent      int `json:"spent"`      // at-most-once jobs that a GETJOB without a reply may have taken

	Lost       Faults `json:"lost"`
	Unexpected Faults `json:"unexpected"`
	Undone     Faults `json:"undone"`
	Twice      Faults `json:"twice"`
}

func (v Verdict) clone() Verdict {
	for _, f := range v.faults() {
		f.Sample = slices.Clone(f.Sample)
	}
	return v
}

// faultNames are the names of the fields that faults returns.
var faultNames = []string{"lost", "unexpected", "undone", "twice"}

func (v *Verdict) faults() []*Faults { return []*Faults{&v.Lost, &v.Unexpected, &v.Undone, &v.Twice} }
