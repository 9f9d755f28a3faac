package task

import (
	"sync"
	"time"
)

const (
	taskKeyTime = time.Minute // in which a repeated step adds no task twice
	leftKeysMax = 2000
)

// keyBudget limits the keys that the finished batches of a worker leave behind, because the broker cannot drop them when memory is
// short. It is safe for concurrent use.
type keyBudget struct {
	mu    sync.Mutex
	left  int
	until time.Time // when left begins anew
}

// reservation returns for how long the key of a new task outlasts it.
func (k *keyBudget) reservation() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.left > leftKeysMax && time.Now().Before(k.until) {
		return 0
	}
	return taskKeyTime
}

// leave notes how many tasks a finished batch has not deleted.
func (k *keyBudget) leave(tasks int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now := time.Now(); !now.Before(k.until) {
		k.left = 0
		k.until = now.Add(taskKeyTime)
	}
	k.left += tasks
}
