//go:build !linux

package process

import "time"

// CPU is unknown on this system.
func (p *Process) CPU() time.Duration { return 0 }

// Resident is unknown on this system.
func (p *Process) Resident() int64 { return 0 }
