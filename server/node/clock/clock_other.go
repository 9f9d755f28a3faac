//go:build !linux && !darwin

package clock

// On other systems, sleep and restarts of the machine cannot be measured. After a restart, only the system's clock
// tells the time.

func bootTime() (id [16]byte, up int64) { return id, 0 }

func asleep() int64 { return 0 }
