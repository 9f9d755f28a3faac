package main

import (
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// monitorSlack is how much longer the kernel may let the monitor sleep. It is well below the 10 ms after which the
	// monitor preempts a goroutine.
	monitorSlack = 4 * time.Millisecond
	// spareThreads is how many threads can wait in system calls before the runtime needs a new one.
	spareThreads = 12
	// restoreRounds is how often calmMonitor tries at most to reach all threads that run goroutines.
	restoreRounds = 20
)

// calmMonitor makes the monitor thread of Go's runtime (sysmon) wake up less often. A broker is idle for microseconds at a
// time, and after each pause the monitor polls every 20 µs. It also takes the processor from threads that are in short
// system calls, which wakes further threads. With three nodes, that is a fifth of the CPU time.
//
// Go has no setting for this, and a thread can only change its own timer slack. So all threads raise it, and then those
// that run goroutines lower it again. A thread that the monitor starts later inherits the slack, so spare threads are
// started now. Nothing changes in a program with cgo, or where the kernel refuses.
func calmMonitor() {
	usual, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil {
		return
	}
	if _, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(monitorSlack), 0); errno != 0 {
		return
	}
	var found atomic.Bool
	restore := func() {
		if slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); slack != usual {
			_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(usual), 0, 0, 0) // the same call has just succeeded
			found.Store(true)
		}
	}
	restore()
	runtime.LockOSThread() // the first call starts the thread that starts all threads for locked ones
	defer runtime.UnlockOSThread()
	// A thread that is on its way to sleep gets no goroutine, so one round may miss it.
	for round, clean := 0, 0; round < restoreRounds && clean < 2; round++ {
		onThreads(runtime.NumCPU()+spareThreads+round, restore)
		if clean++; found.Swap(false) {
			clean = 0
		}
		time.Sleep(time.Millisecond)
	}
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
