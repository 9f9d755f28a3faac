package shards

import "fmt"

// Verify returns an error if the data of the node contradicts itself. It holds the lock of each shard for a time that
// grows with the number of queues, and with all also with the number of jobs. So do not call it on a busy node.
func (ss *Shards) Verify(all bool) (err error) {
	for i := range ss.all {
		sh := ss.all[i]
		sh.mu.Lock()
		if all {
			err = sh.store.Verify(0)
		} else {
			err = sh.store.VerifyCounts()
		}
		if next, ok := sh.store.Next(); err == nil && ok && sh.nextTimer.Load() > next {
			err = fmt.Errorf("the timers of shard %d are looked at %d ms late", i, sh.nextTimer.Load()-next)
		}
		sh.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}
