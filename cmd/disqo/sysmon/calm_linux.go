package sysmon

import (
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Slack is how much longer the kernel may let the monitor sleep. It is well below the 10 ms after which the
	// monitor preempts a goroutine.
	Slack = 4 * time.Millisecond
	// spareThreads is how many threads can wait in system calls before the runtime needs a new one.
	spareThreads = 12
	// runtimeThreads is how many threads never run a goroutine: the monitor, and the one that starts threads for locked ones.
	runtimeThreads = 2
	// restoreRounds is how often Calm tries at most to reach the other threads.
	restoreRounds = 20
)

// Calm makes the monitor thread of Go's runtime (sysmon) wake up less often. A broker is idle for microseconds at a
// time, and after each pause the monitor polls every 20 µs. It also takes the processor from threads that are in short
// system calls, which wakes further threads.
//
// Calm saves a quarter of the CPU time of three nodes with an AOF, and 2% without one (disqo-bench load -phases both).
//
// Go has no setting for this, and a thread can only change its own timer slack. So all threads raise it, and then those
// that run goroutines lower it again. If one cannot be reached, all go back; so call it before other goroutines start.
// Nothing changes in a program with cgo, or where the kernel refuses.
func Calm() {
	usual, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err == nil && setSlackOfAll(uintptr(Slack)) && !restoreSlack(uintptr(usual)) {
		setSlackOfAll(uintptr(usual))
	}
}

func setSlackOfAll(slack uintptr) bool {
	_, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, slack, 0)
	return errno == 0
}

// restoreSlack sets the slack of all threads but the monitor, and reports whether it has reached them. Threads inherit
// the slack of those that start them, so it goes on until it has met all threads and none of them had to change. It
// leaves spare threads, so that the monitor need not start any.
func restoreSlack(slack uintptr) bool {
	if !startTemplateThread(slack) {
		return false
	}
	var met sync.Map // ids of threads
	var changed atomic.Bool
	restore := func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if setSlack(slack) != slack {
			changed.Store(true)
		}
		met.Store(strconv.Itoa(unix.Gettid()), true)
	}
	for range restoreRounds {
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return false
		}
		onThreads(max(len(threads)-runtimeThreads, runtime.GOMAXPROCS(0)+spareThreads), restore)
		time.Sleep(time.Millisecond) // the thread that waits for timers and sockets takes no other work
		restore()
		missed := slices.DeleteFunc(threads, func(thread os.DirEntry) bool {
			_, ok := met.Load(thread.Name())
			return ok
		})
		if !changed.Swap(false) && len(missed) == runtimeThreads {
			return true
		}
	}
	return false
}

// startTemplateThread makes the runtime start the thread that starts threads for locked ones, which the first
// LockOSThread does. It reports whether that has inherited the slack.
func startTemplateThread(slack uintptr) bool {
	thread := unix.Gettid()
	setSlack(slack)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	return unix.Gettid() == thread
}

// setSlack sets the slack of this thread, and returns the previous one. The calls are raw, so that the monitor has no
// reason to start a thread.
func setSlack(slack uintptr) (was uintptr) {
	was, _ = unix.RawSyscallNoError(unix.SYS_PRCTL, unix.PR_GET_TIMERSLACK, 0, 0)
	_, _ = unix.RawSyscallNoError(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, slack, 0)
	return was
}

// onThreads calls f on n different threads. The runtime uses its idle threads before it starts new ones.
func onThreads(n int, f func()) {
	var called, done sync.WaitGroup
	called.Add(n)
	for range n {
		done.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			f()
			called.Done()
			called.Wait()
		})
	}
	done.Wait()
}
