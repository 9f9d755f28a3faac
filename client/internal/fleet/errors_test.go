//go:build integration

package fleet

import (
	"cmp"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const leaderFailed = "ERR the leader has failed before it answered, so the command may or may not have been executed"

// An action is what the contract's table of errors tells a client to do.
type action int

const (
	giveUp action = iota
	repeatHere
	tryAnother
	repeatWithKey
	producerGivesUp // but accepted work goes on
	giveUpIfAllFull // the same, but a producer tries the other nodes first
)

func refuse(reply string) fault { return fault{withhold: true, refusal: reply} }

// errorTable has the rows that a proxy can inject. The node does execute the commands that may have been executed.
var errorTable = []struct {
	name   string
	fault  fault
	action action
}{
	{"ERR", refuse("ERR syntax error"), giveUp},
	{"NOPERM", refuse("NOPERM this user may not use the queue"), giveUp},
	{"WRONGTYPE", refuse("WRONGTYPE the key is a sorted set"), giveUp},
	{"DENIED", refuse("DENIED the node is in protected mode"), giveUp},
	{"unknown", refuse("NEWCODE of a later version"), giveUp},
	{"PAUSED", refuse("PAUSED the queue is paused"), producerGivesUp},
	{"MAXLEN", refuse("MAXLEN the queue is full"), producerGivesUp},
	{"OOM", refuse("OOM the memory is full"), giveUpIfAllFull},
	{"MISCONF", refuse("MISCONF the disk is full"), giveUpIfAllFull},
	{"TRYAGAIN", refuse("TRYAGAIN the leader is not ready"), repeatHere},
	{"UNBLOCKED", refuse("UNBLOCKED client unblocked via CLIENT UNBLOCK"), repeatHere},
	{"leader", fault{refusal: leaderFailed}, repeatWithKey},
	{"NOREPL", fault{refusal: "NOREPL Timeout reached before replicating to the requested number of nodes"}, repeatWithKey},
	{"INCOMPLETE", fault{refusal: "INCOMPLETE a node did not answer"}, repeatWithKey},
	{"broken", fault{hangUp: true}, repeatWithKey},
	{"maxclients", refuse("ERR max number of clients reached"), tryAnother},
	{"LOADING", refuse("LOADING the node is loading its data"), tryAnother},
	{"LEAVING", refuse("LEAVING the node is leaving the cluster"), tryAnother},
}

// A producer has two addresses. The first ADDJOB of each job fails.
func TestProducerErrors(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	newScenario(t, allDrivers, n).step("add", func(t *testing.T, a *app) {
		first := a.behindProxy()
		second := startProxy(a.owner, n.Addr)
		a.Nodes = append(a.Nodes, second.addr)
		add := func(r rule, key string) (answer string, added int) {
			before := len(a.jobs())
			first.setRule(r)
			second.setRule(r)
			answer = a.try(request{Body: "ok a", Key: key})
			return answer, len(a.jobs()) - before
		}
		for _, row := range errorTable {
			before := len(first.seen(`^ADDJOB `))
			r := once(`^ADDJOB `, row.fault)
			celeryRepeats := a.driver == "celery" && row.name == "MAXLEN" // by its own task_publish_retry
			if row.action == giveUpIfAllFull || celeryRepeats {
				r = always(`^ADDJOB `, row.fault)
			}
			answer, added := add(r, "")
			switch row.action {
			case giveUp, producerGivesUp, giveUpIfAllFull:
				assert.Regexp(t, `^error`, answer, row.name)
				assert.Zero(t, added, row.name)
				continue
			case repeatHere:
				assert.Equal(t, "ok", answer, row.name)
			case tryAnother:
				assert.Equal(t, "ok", answer, row.name)
				most := 1
				if row.name == "LEAVING" { // the address may be a load balancer
					most = 2
				}
				assert.LessOrEqual(t, len(first.seen(`^ADDJOB `))-before, most, "%s: the job goes to the next address", row.name)
			}
			assert.Equal(t, 1, added, row.name)
			if row.action == repeatWithKey && slices.Contains(languages, a.driver) {
				assert.Regexp(t, `^unanswered`, answer, "%s without a key", row.name)
				answer, added = add(once(`^ADDJOB `, row.fault), row.name)
				assert.Equal(t, "ok", answer, "%s with a key", row.name)
				assert.Equal(t, 1, added, "%s with a key", row.name)
			}
		}
	})
}

// A producer with a single address repeats a command there.
func TestRepeatHere(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("add", func(_ *testing.T, a *app) {
		p := a.behindProxy()
		for _, row := range errorTable {
			if row.action == repeatHere {
				p.setRule(once(`^ADDJOB `, row.fault))
				a.add("ok " + row.name)
			}
		}
	})
}

// No temporary error of GETJOB ends a worker, and none of ACKJOB loses a success.
func TestWorkerErrors(t *testing.T) {
	t.Parallel()
	newScenario(t, allDrivers, startNode(t)).step("work", func(t *testing.T, a *app) {
		a.add("ok first") // the producer stays connected without the proxy
		p := a.behindProxy()
		w := a.work()
		a.awaitAcknowledged()
		for _, row := range errorTable {
			if row.action == giveUp || row.action == producerGivesUp {
				continue
			}
			a.add("hold " + row.name)
			a.await("start " + row.name)
			row.fault.withhold = true
			fetch := once(`^GETJOB `, row.fault)
			report := once(`^ACKJOB `, row.fault)
			p.setRule(func(command string) fault { return cmp.Or(fetch(command), report(command)) })
			a.open(row.name)
			until(t, "the job is acknowledged after "+row.name, func() bool { return len(a.jobs()) == 0 })
		}
		a.add("ok last")
		a.await("done last")
		a.stop(w)
	})
}

// No temporary error ends a chain or a retry, or makes it run twice.
func TestFollowUpErrors(t *testing.T) {
	t.Parallel()
	newScenario(t, followUps, startNode(t)).step("work", func(t *testing.T, a *app) {
		a.add("ok first") // the producer stays connected without the proxy
		p := a.behindProxy()
		a.work()
		for _, row := range errorTable {
			if row.action == giveUp {
				continue
			}
			commands := `^(ADDJOB|NACK) `
			last := "done " + row.name
			if row.action == producerGivesUp {
				commands = `^ADDJOB `
			}
			if a.variant == "chain" {
				last += "-next"
			}
			a.add(a.variant + " " + row.name)
			a.await("start " + row.name)
			p.setRule(once(commands, row.fault))
			a.open(row.name)
			a.await(last)
			a.awaitAcknowledged()
			require.Equal(t, 1, a.count(last), row.name)
		}
	})
}

// While a full broker refuses a retry or a next step, the only handler runs other jobs, and the job uses up no try.
func TestFollowUpsWithoutRoom(t *testing.T) {
	t.Parallel()
	refusals := map[string]string{
		"copies": "NOREPL no other node can hold a copy now: they have no memory or disk space left, or have paused the queue",
		"disk":   "MISCONF the disk is full",
	}
	newScenario(t, followUps, startNode(t)).step("work", func(t *testing.T, a *app) {
		a.add("ok first") // the producer stays connected without the proxy
		p := a.behindProxy()
		a.work()
		for name, refusal := range refusals {
			a.awaitAcknowledged()
			add := always(`^ADDJOB `, refuse(refusal))
			revise := always(`(?s)^NACK .* BODY `, refuse("OOM the memory is full"))
			p.setRule(func(command string) fault { return cmp.Or(add(command), revise(command)) })
			a.add(a.variant + " " + name)
			id := a.jobs()[0]
			a.await("start " + name)
			a.add("ok beside-" + name)
			a.open(name)
			a.await("done beside-" + name)
			until(t, "the job runs again", func() bool { return a.count("start "+name) > 1 })
			require.EqualValues(t, 0, a.field(id, "tries"), name)
			require.Contains(t, p.await(t, 1, `^NACK `+regexp.QuoteMeta(id)+`.* DELAY [1-9]`), " YIELD", "a few such jobs must not occupy the handler")

			p.setRule(func(string) fault { return fault{} })
			if a.variant == "chain" {
				name += "-next"
			}
			a.await("done " + name)
		}
	})
}

func TestWrongPassword(t *testing.T) {
	t.Parallel()
	newScenario(t, languages, startNode(t, "--requirepass", "right")).step("log in", func(t *testing.T, a *app) {
		for _, a.Password = range []string{"", "wrong"} {
			require.Regexp(t, `^error`, a.try(request{Body: "ok a"}))
			a.endProducer()
			require.NotZero(t, a.exitCode(a.work()))
		}
		a.Password = "right"
		a.begin("ok")
	})
}

// Nothing is sent to a node that is down, full or frozen. So even a job without a key goes to the next address.
func TestConnectionFailures(t *testing.T) {
	t.Parallel()
	down := startNode(t)
	full := startNode(t, "--maxclients", "1")
	frozen := startNode(t)
	down.Kill(t)
	require.Equal(t, "+PONG\r\n", full.Dial(t).Do("PING"))
	frozen.freeze(t)
	newScenario(t, allDrivers, down, full, frozen, startNode(t)).step("connect", func(_ *testing.T, a *app) {
		a.begin("hold")
		require.Len(a.t, a.jobs(), 1)
	})
}

// The same holds for a node without TLS, and for certificates of another CA or another name.
func TestTLSFailures(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	untrusted := startNode(t, withTLS(servertest.NewAuthority(t), "localhost")...)
	misnamed := startNode(t, withTLS(ca, "other.invalid")...)
	good := startNode(t, withTLS(ca, "localhost")...)
	addrs := []string{"localhost:" + portOf(untrusted.Addr), untrusted.tlsAddr(t), misnamed.tlsAddr(t), good.tlsAddr(t)}
	newScenario(t, allDrivers, good).step("connect", func(t *testing.T, a *app) {
		a.Nodes = addrs
		a.CA = ca.File
		a.begin("hold")
		require.Len(t, a.jobs(), 1)
	})
}
