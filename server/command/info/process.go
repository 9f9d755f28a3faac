package info

import "time"

// processTimes is the processor time of the process and its children.
type processTimes struct{ user, system, childUser, childSystem time.Duration }
