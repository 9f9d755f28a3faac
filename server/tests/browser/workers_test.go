//go:build integration

package browser

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The pages show who works on what, also at another node.
func TestWorkers(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	busy := nodes[1].Dial(t)
	waiting := nodes[0].Dial(t)
	b := open(t, c, "", false)
	b.click("Workers")
	b.see("No worker is connected.")

	const name = "<img/src=x/onerror=window.evil=1>"
	require.Equal(t, "+OK\r\n", busy.Do("CLIENT", "SETNAME", name))
	id := busy.Job("mail", "to ada")
	require.Contains(t, busy.Do("GETJOB", "FROM", "mail"), id)
	waiting.Send(string(servertest.Command("GETJOB", "FROM", "sms", "push")))
	second := nodes[0].Dial(t) // of the same process
	require.Equal(t, "+OK\r\n", second.Do("CLIENT", "SETNAME", name))
	second.Do("GETJOB", "NOHANG", "FROM", "post")
	b.see("2 workers with 3 connections, working on 1 job.")
	b.seeIn("tr", "sms")
	b.seeIn(".badge", "waits for a job")
	b.set("#filter", "MAIL")
	b.see("1 worker with 2 connections, working on 1 job.")
	b.click("2 connections")
	for _, text := range []string{name, busy.Conn.LocalAddr().String(), nodes[1].Addr, "working", "to ada", "mail, post"} {
		b.seeIn("tbody tr", text)
	}
	b.hasNoMarkup()

	b.clickInRow(name, ".held a")
	b.see("delivered to " + name)
	b.visit("#/queue/mail/active")
	b.seeIn("#jobs tr", name)
	b.rows(1)
	b.hasNoMarkup()

	b.click("Workers")
	nodes[1].Stop(t)
	b.see("Incomplete: no answer from " + nodes[1].Addr)
}

// The overview counts a worker once, however many queues it waits for.
func TestIdleWorkers(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	for _, n := range nodes {
		n.Dial(t).Send(string(servertest.Command("GETJOB", "FROM", "mail", "sms", "push")))
	}
	b := open(t, nodes[0].Dial(t), "", false)
	b.until(`[...document.querySelectorAll('#queue-list [data-label="Idle workers"]')].map((e) => e.innerText).join() === '2,2,2'`)
	b.tile("consumers", "2")
}
