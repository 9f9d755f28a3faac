package replication

import "fmt"

// Situation is what Plan needs to know.
type Situation struct {
	Copies    int  // nodes that should hold the job, 1 or more
	Reachable int  // peers that can be reached
	Full      int  // of these, peers that are short of memory and take no new job
	Leaving   bool // this node is leaving the cluster and takes no new job
	LowMemory bool // this node is short of memory and takes no new job
}

// Shortage is the error if a job cannot have the copies that it asks for. Its text is that of the protocol, without
// the leading NOREPL, plus the number of missing copies.
type Shortage struct {
	Reason   string // why this node cannot hold a copy itself; "" if it can
	Wanted   int    // number of copies
	Possible int
	Full     int // other nodes that could hold a copy if they had more memory
}

func (e *Shortage) Error() string {
	text := "Not enough reachable nodes for the requested replication level"
	if e.Reason != "" {
		text += ", since I'm unable to hold a copy of the message for the following reason: " + e.Reason
	}
	text += fmt.Sprintf(" (copies wanted %d, possible %d", e.Wanted, e.Possible)
	if e.Full > 0 {
		text += fmt.Sprintf(", other nodes out of memory %d", e.Full)
	}
	return text + ")"
}

// Plan returns how many peers must hold a copy, or a *Shortage. Reason is set only if one more copy would have been
// enough, or if other nodes are out of memory, too.
func Plan(s Situation) (peers int, err error) {
	external := s.Leaving || s.LowMemory
	peers = s.Copies
	if !external {
		peers--
	}
	able := s.Reachable - s.Full
	if peers <= able {
		return peers, nil
	}
	short := &Shortage{Wanted: s.Copies, Possible: able + s.Copies - peers, Full: s.Full}
	switch {
	case !external, peers-1 != able && s.Full == 0:
	case s.Leaving:
		short.Reason = "I'm leaving the cluster"
	default:
		short.Reason = "I'm out of memory"
	}
	return 0, short
}
