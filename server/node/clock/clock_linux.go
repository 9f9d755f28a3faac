package clock

import (
	"os"

	"golang.org/x/sys/unix"
)

// One clock continues while the machine sleeps, the other one stops.
const (
	clockWithSleep = unix.CLOCK_BOOTTIME
	clockAwake     = unix.CLOCK_MONOTONIC
)

func bootName() string {
	text, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return string(text)
}
