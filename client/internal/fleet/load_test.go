//go:build linux && integration

package fleet

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A load lets the applications of a scenario add and do jobs at a steady pace, and measures their rates.
//
// Its clock counts beats. In each beat, a control broker that no fault hits must add some jobs, and then each application may add one.
// If the machine is slow, the beats take longer, so the load gets lighter and the time limits get longer. If only the cluster or a
// package is stalled, the beats go on, and the jobs per beat fall.
type load struct {
	t       *testing.T
	flows   []*flow
	beats   atomic.Int64
	stalled atomic.Int64 // the latest beat that took machineStall
}

const (
	beatTime     = 100 * time.Millisecond // at least
	controlJobs  = 8                      // in each beat, one after another; that takes longer than one job in a cluster
	machineStall = time.Second            // a beat that takes so long is a fault too, because clients and nodes begin to time out
	windowBeats  = 20                     // over which a rate is measured
	callersMax   = 8                      // of one producer
)

// A flow is the part of a load that one application has.
type flow struct {
	*app
	due chan struct{} // a value for each job that the producer may add; it misses the beats in which this is full

	mu        sync.Mutex
	confirmed []string // the name of each job; those that were added at the same time have the same one
	failure   string   // the producer's latest answer other than "ok"
}

// startLoad starts a producer and a worker of each application. The load ends with the test.
func startLoad(s *scenario) *load {
	s.step("begin", func(_ *testing.T, a *app) {
		a.work()
		a.addAfterFault("ok first")
		a.await("done first")
	})
	l := &load{t: s.t}
	control := dialControl(s.t)
	var running sync.WaitGroup
	for _, a := range s.apps {
		if a.droppedOut {
			continue
		}
		a.t = s.t
		f := &flow{app: a, due: make(chan struct{}, callersMax)}
		l.flows = append(l.flows, f)
		require.NoError(s.t, a.producer.output.SetReadDeadline(time.Time{}))
		running.Go(f.produce)
	}
	running.Go(func() { l.beat(control) })
	s.t.Cleanup(func() {
		for _, f := range l.flows {
			_ = f.producer.output.Close()
			f.endStep()
		}
		running.Wait()
	})
	return l
}

// dialControl starts the control broker.
func dialControl(t *testing.T) *respconn.Conn {
	control := startSecuredNode(t, servertest.Secure(t))
	return respconn.New(control.Dial(t).Conn, *testTimeout)
}

// beat runs the clock until the test ends.
func (l *load) beat(control *respconn.Conn) {
	for _, f := range l.flows {
		defer close(f.due)
	}
	for l.t.Context().Err() == nil {
		began := time.Now()
		over := time.After(beatTime)
		for range controlJobs {
			if _, err := control.Do("ADDJOB", "control", "b", "0"); err != nil {
				l.t.Errorf("the control broker: %v", err)
				return
			}
		}
		<-over
		beat := l.beats.Add(1)
		if time.Since(began) >= machineStall {
			l.stalled.Store(beat)
		}
		for _, f := range l.flows {
			select {
			case f.due <- struct{}{}:
			default:
			}
		}
	}
}

// produce adds the jobs that are due, until the load or the producer ends. If several are, it adds them at the same time, like a web
// server whose requests have piled up. PHP has no threads for that.
func (f *flow) produce() {
	number := 0
	for range f.due {
		number++
		name := strconv.Itoa(number)
		callers := 1
		for ; len(f.due) > 0 && callers < callersMax && f.driver != "php"; callers++ {
			<-f.due
		}
		r := request{Body: "ok " + name}
		if callers > 1 {
			r.Callers = callers
		}
		var answer string
		err := json.NewEncoder(f.producer.requests).Encode(r)
		if err == nil {
			answer, err = f.producer.answers.ReadString('\n')
		}
		if err != nil {
			f.record(nil, "the producer has ended: "+err.Error())
			return
		}
		f.record(slices.Repeat([]string{name}, callers), strings.TrimSpace(answer))
	}
}

func (f *flow) record(names []string, answer string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if answer == "ok" {
		f.confirmed = append(f.confirmed, names...)
	} else {
		f.failure = answer
	}
}

// answers returns the names of the jobs that were confirmed so far, and the latest failure.
func (f *flow) answers() (confirmed []string, failure string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.confirmed), f.failure
}

// A sample has the counts of each flow at one beat.
type sample struct {
	beat            int64
	confirmed, done []int
}

func (l *load) sample() sample {
	s := sample{beat: l.beats.Load()}
	for _, f := range l.flows {
		confirmed, _ := f.answers()
		s.confirmed = append(s.confirmed, len(confirmed))
		s.done = append(s.done, strings.Count(f.notes(), "done "))
	}
	return s
}

// ratesSince returns how many jobs per beat each flow has both added and done. A flow is offered 1.
func (s sample) ratesSince(from sample) (rates []float64) {
	for i := range s.done {
		jobs := min(s.confirmed[i]-from.confirmed[i], s.done[i]-from.done[i])
		rates = append(rates, min(1, float64(jobs)/float64(s.beat-from.beat)))
	}
	return rates
}

// awaitRates waits for a window in which each flow has at least its wanted rate, and returns the rates and the first beat of that window.
// The window must begin within so many beats from now, or from the latest stall of the machine.
func (l *load) awaitRates(what string, wanted []float64, within int64) (rates []float64, after int64) {
	l.t.Helper()
	samples := []sample{l.sample()} // from the start of the window
	began := samples[0].beat
	until(l.t, what, func() bool {
		if l.beats.Load() == samples[len(samples)-1].beat {
			return false
		}
		now := l.sample()
		samples = append(samples, now)
		for now.beat-samples[1].beat >= windowBeats {
			samples = samples[1:]
		}
		if now.beat-samples[0].beat < windowBeats {
			return false
		}
		rates = now.ratesSince(samples[0])
		slow := l.describeSlow(rates, wanted)
		if slow != "" && samples[0].beat >= max(began, l.stalled.Load())+within {
			require.FailNow(l.t, fmt.Sprintf("still not so after %d beats: %s", within, what), slow)
		}
		return slow == ""
	})
	return rates, samples[0].beat - began
}

// describeSlow returns a line for each flow that is below its wanted rate.
func (l *load) describeSlow(rates, wanted []float64) (lines string) {
	for i, f := range l.flows {
		if rates[i] < wanted[i] {
			_, failure := f.answers()
			lines += fmt.Sprintf("%s: %.2f jobs per beat instead of %.2f; its latest failure: %s\n", f.name, rates[i], wanted[i], failure)
		}
	}
	return lines
}

// awaitConfirmed waits until all jobs are done that were confirmed so far.
func (l *load) awaitConfirmed(what string) {
	l.t.Helper()
	confirmed := make([][]string, len(l.flows))
	for i, f := range l.flows {
		confirmed[i], _ = f.answers()
	}
	for i, f := range l.flows {
		until(l.t, fmt.Sprintf("%s: %s has done each confirmed job", what, f.name), func() bool {
			done := map[string]int{}
			for _, name := range f.noted("done") {
				done[name]++
			}
			for _, name := range confirmed[i] {
				if done[name] == 0 {
					return false
				}
				done[name]--
			}
			return true
		})
	}
}
