// Package waitlock has a mutex for holders that may wait, such as for a disk or a timer.
//
// The virtual time of testing/synctest stops while a goroutine waits for a sync.Mutex. If the holder waits for time to pass, the test
// hangs. Waiting for this mutex lets the time go on. It costs about twice as much, so it is not meant for the path of each job.
package waitlock

import "sync"

// Mutex is a mutual exclusion lock. The zero value is unlocked. It must not be copied after its first use.
type Mutex struct {
	mu      sync.Mutex
	held    bool
	waiters []chan struct{} // in their order of arrival; there is one for each goroutine in Lock
}

// Lock waits for the mutex.
func (m *Mutex) Lock() {
	m.mu.Lock()
	if !m.held {
		m.held = true
		m.mu.Unlock()
		return
	}
	turn := make(chan struct{})
	m.waiters = append(m.waiters, turn)
	m.mu.Unlock()
	<-turn
}

// TryLock takes the mutex if it is free, and reports whether it has.
func (m *Mutex) TryLock() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	wasFree := !m.held
	m.held = true
	return wasFree
}

// Unlock passes the mutex to the goroutine that has waited longest, so that none starves.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.waiters) == 0 {
		m.held = false
		return
	}
	close(m.waiters[0])
	m.waiters = m.waiters[1:]
}
