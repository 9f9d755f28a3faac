//go:build integration

package compose_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// delayedJobs is the number of jobs that a node has when it starts to leave.
const delayedJobs = 50

// run is a cluster under load.
type run struct {
	t *testing.T
	p *project
	f *cluster
	l *load
}

// fault causes a fault, and waits until the cluster has recovered. It checks that jobs are added during the fault or
// soon after it, because a test without load proves nothing.
func (r *run) fault(name string, happen func()) {
	r.t.Helper()
	begun := time.Now()
	before, _ := r.l.check.Counts()
	happen()
	after, _ := r.l.check.Counts()
	r.t.Logf("%s: %.1fs, %d jobs were added meanwhile", name, time.Since(begun).Seconds(), after-before)
	eventually(r.t, loadTimeout, "too few jobs were added since "+name, func() string {
		if now, _ := r.l.check.Counts(); now-before < minAddedFault {
			return strconv.Itoa(now - before)
		}
		return ""
	})
}

// holdFault waits while a fault lasts, and checks that jobs are added meanwhile.
func (r *run) holdFault(d time.Duration) {
	r.t.Helper()
	before, _ := r.l.check.Counts()
	time.Sleep(d) // the length of the fault
	after, _ := r.l.check.Counts()
	r.t.Logf("  %d jobs were added in %s", after-before, d)
	require.GreaterOrEqual(r.t, after-before, minAddedFault, "too few jobs were added while the node is away")
}

// kill kills a node, and starts it again.
func (r *run) kill() {
	c := r.f.node(2)
	r.p.docker("kill", c.id)
	r.f.refresh()
	r.holdFault(deadTime)
	r.p.start(c.id)
	r.t.Logf("  connected %.1fs after docker start", r.f.waitConnected(3, startTimeout).Seconds())
}

// shortenNodeTimeout makes the running nodes notice dead nodes sooner.
func (r *run) shortenNodeTimeout() {
	for _, c := range r.f.refresh() {
		require.Equal(r.t, "OK", must(r.t, c.addr, "CONFIG", "SET", "cluster-node-timeout", nodeTimeout.Milliseconds()))
	}
}

// disconnect takes a node off the network until the others know that it is dead. Another container takes its IP address
// meanwhile, so the node comes back with a new one.
func (r *run) disconnect() {
	r.shortenNodeTimeout()
	c := r.f.node(1)
	id := must(r.t, c.addr, "CLUSTER", "MYID")
	r.p.docker("network", "disconnect", r.p.network(), c.id)
	require.Empty(r.t, r.f.node(1).ip)
	r.p.docker("run", "-d", "--name", r.p.addressHolder(), "--network", r.p.network(), r.p.name)
	r.holdFault(disconnectTime)
	eventually(r.t, failTimeout, "the others know that the node is dead", func() string { return failed(r.f.node(2), id) })
	r.p.docker("network", "connect", "--alias", service, r.p.network(), c.id)
	r.t.Logf("  connected %.1fs after docker network connect", r.f.waitConnected(3, startTimeout).Seconds())
	require.NotEqual(r.t, c.ip, r.f.node(1).ip, "the node must have a new address")
	r.p.docker("rm", "-f", "-v", r.p.addressHolder())
}

// failed returns "" if a node knows that another one is dead. If not, it returns the nodes that it knows.
func failed(c container, id string) string {
	nodes, err := ask(c.addr, "CLUSTER", "NODES")
	if err != nil {
		return err.Error()
	}
	for line := range strings.Lines(nodes) {
		// The columns are the ID, the address, the flags and others.
		if f := strings.Fields(line); len(f) > 2 && f[0] == id && slices.Contains(strings.Split(f[2], ","), "fail") {
			return ""
		}
	}
	return nodes
}

// removeNode makes the newest node leave, removes it, and runs CLUSTER FORGET. Its jobs must have as many copies as
// before.
func (r *run) removeNode() {
	r.shortenNodeTimeout()
	c := r.f.node(5)
	id := must(r.t, c.addr, "CLUSTER", "MYID")
	kept := r.addDelayed(c)
	r.t.Logf("  it had no jobs %.1fs after CLUSTER LEAVING", c.drain(r.t).Seconds())
	r.p.scale(4)
	for _, other := range r.f.refresh() {
		require.NotEqual(r.t, c.id, other.id, "Compose must remove the newest node")
		// Before that, a node that starts would hear of the removed node again by gossip.
		eventually(r.t, failTimeout, "the others know that the removed node is dead", func() string { return failed(other, id) })
	}
	for _, other := range r.f.refresh() {
		require.Equal(r.t, "OK", must(r.t, other.addr, "CLUSTER", "FORGET", id))
	}
	r.f.waitConnected(4, startTimeout)
	copies := map[any]int{}
	for _, other := range r.f.refresh() {
		for _, id := range kept {
			if text, err := ask(other.addr, "SHOW", id); err == nil { // an unknown job gives redis.Nil
				require.Contains(r.t, text, id)
				copies[id]++
			}
		}
	}
	for _, id := range kept {
		require.GreaterOrEqual(r.t, copies[id], 3, "copies of %s: %v", id, copies)
	}
	must(r.t, r.f.node(1).addr, append([]any{"ACKJOB"}, kept...)...)
	eventually(r.t, emptyTimeout, "no acknowledged job remains", func() string {
		for _, other := range r.f.refresh() {
			if left := must(r.t, other.addr, "JSCAN", "BUSYLOOP", "QUEUE", "later"); left != "[0 []]" {
				return other.name + " still has " + left
			}
		}
		return ""
	})
}

// addDelayed adds jobs that stay for an hour, with copies at the node and at two others.
func (r *run) addDelayed(c container) (ids []any) {
	for i := range delayedJobs {
		ids = append(ids, must(r.t, c.addr, "ADDJOB", "later", i, 5000, "REPLICATE", 3, "DELAY", 3600))
	}
	return ids
}

// restart stops a node as an upgrade does, and starts it again.
func (r *run) restart(number int) {
	id := r.f.node(number).id
	r.p.docker("stop", "-t", "20", id)
	r.p.start(id)
	r.f.waitConnected(4, startTimeout)
}

// checkResult ends the load when enough jobs were added, and checks that none is lost.
func (r *run) checkResult() {
	eventually(r.t, loadTimeout, "enough jobs were added", func() string {
		if added, _ := r.l.check.Counts(); added < minAdded {
			return strconv.Itoa(added)
		}
		return ""
	})
	r.l.endProducers()
	took := eventually(r.t, drainTimeout, "the end of deliveries", func() string {
		if r.l.idle() < quietTime {
			return "jobs are still delivered"
		}
		return ""
	})
	r.l.endConsumers()
	r.t.Logf("all jobs delivered after %.1fs", (took - quietTime).Seconds())
	rest := r.f.waitEmpty(emptyTimeout)
	r.f.waitConnected(4, emptyTimeout-rest)
	r.t.Logf("no node had a job %.1fs later", rest.Seconds())

	v := r.l.check.Verdict(true)
	r.t.Logf("added %d, refused %d, unknown %d (%d NOREPL; %d were delivered), delivered %d: %d of them again, %d after the reply to ACKJOB",
		v.Added, v.Refused, v.Unknown, r.l.noRepl.Load(), v.Recovered, v.Delivered, v.Duplicates, v.Undone.Count)
	require.Zero(r.t, v.Lost.Count, "lost: %v", v.Lost.Sample)
	require.Zero(r.t, v.Unexpected.Count, "unexpected: %v", v.Unexpected.Sample)
}
