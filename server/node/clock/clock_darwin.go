package clock

import "golang.org/x/sys/unix"

// One clock continues while the machine sleeps, the other one stops.
const (
	clockWithSleep = unix.CLOCK_MONOTONIC_RAW
	clockAwake     = unix.CLOCK_UPTIME_RAW
)

func bootName() string {
	name, _ := unix.Sysctl("kern.bootsessionuuid")
	return name
}
