//go:build linux && torture

package torture

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	manyClients = 10_000
	// perConnection is how much memory a connection may use.
	perConnection = 32 * kib
)

// blockInOrder blocks each client in GETJOB. It waits until the server has the client in its list before it goes on.
func blockInOrder(t *testing.T, c *servertest.Client, queue string, clients []*conn) {
	t.Helper()
	before := waiting(t, c, queue)
	get := []byte("GETJOB FROM " + queue + "\r\n")
	end := time.Now().Add(waitTimeout)
	for i, w := range clients {
		_, err := w.Write(get)
		require.NoError(t, err)
		for waiting(t, c, queue) != before+i+1 {
			require.True(t, time.Now().Before(end), "consumer %d is not blocked", i)
		}
	}
}

// addNumbered adds n jobs in one pipeline. The body of each job is its number.
func addNumbered(t *testing.T, p *servertest.Process, queue string, n int) {
	t.Helper()
	w := dial(t, p.Addr)
	_, err := w.Write(addJobs(queue, n))
	require.NoError(t, err)
	_, err = readIDs(w, n)
	require.NoError(t, err)
}

// If ten thousand consumers are blocked and ten thousand jobs come, each consumer gets one job, in order.
func TestManyConsumers(t *testing.T) {
	descriptorsNeeded(t, manyClients+1000)
	p := start(t, "--maxclients", "11000")
	c := p.Dial(t)
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
	base := p.Resident(t)

	begun := time.Now()
	clients := connectMany(t, p.Addr, manyClients)
	require.GreaterOrEqual(t, len(clients), 9900)
	require.NoError(t, parallel(8, func(g int) (err error) {
		for i := g; i < len(clients) && err == nil; i += 8 {
			err = clients[i].request("PING\r\n", "+PONG")
		}
		return err
	}))
	connected := time.Since(begun)
	idle := (p.Resident(t) - base) / manyClients

	begun = time.Now()
	blockInOrder(t, c, "line", clients)
	require.Equal(t, manyClients, info(t, c, "clients", "blocked_clients"))
	inLine := time.Since(begun)
	blocked := (p.Resident(t) - base) / manyClients

	begun = time.Now()
	addNumbered(t, p, "line", manyClients)
	for i, w := range clients {
		_, bodies, err := w.readJobs()
		require.NoError(t, err, "consumer %d", i)
		require.Equal(t, []string{strconv.Itoa(i)}, bodies, "consumer %d", i)
	}
	served := time.Since(begun)
	for i, w := range clients {
		require.NoError(t, w.request("PING\r\n", "+PONG"), "consumer %d got more than one job", i)
	}
	require.Equal(t, ":0\r\n", c.Do("QLEN", "line"))
	require.Zero(t, waiting(t, c, "line"))
	t.Logf("%d clients: connected in %v, %d bytes each; blocked in %v, %d bytes each; served in %v",
		manyClients, connected, idle, inLine, blocked, served)
	require.LessOrEqual(t, idle, int64(perConnection))
	require.LessOrEqual(t, blocked, int64(perConnection))
	checkAlive(t, p)
}

// Blocked consumers that have disconnected get no job. The others keep their order, and no job is lost.
func TestConsumersDisconnect(t *testing.T) {
	p := start(t)
	c := p.Dial(t)
	const all, gone = 2000, 500
	clients := connectMany(t, p.Addr, all)
	blockInOrder(t, c, "line", clients)
	rng := seed.Rand(t)
	left := map[int]bool{}
	for _, i := range rng.Perm(all)[:gone] {
		left[i] = true
		if rng.IntN(2) == 0 {
			clients[i].reset()
		} else {
			require.NoError(t, clients[i].Close())
		}
	}
	servertest.Until(t, "the server has noticed that they left", waitTimeout, func() bool { return waiting(t, c, "line") == all-gone })
	addNumbered(t, p, "line", all)
	next := 0
	for i, w := range clients {
		if left[i] {
			continue
		}
		_, bodies, err := w.readJobs()
		require.NoError(t, err, "consumer %d", i)
		require.Equal(t, []string{strconv.Itoa(next)}, bodies, "consumer %d", i)
		next++
	}
	require.Equal(t, all-gone, next)
	require.Equal(t, fmt.Sprintf(":%d\r\n", gone), c.Do("QLEN", "line"))
	w := dial(t, p.Addr)
	_, err := fmt.Fprintf(w, "GETJOB NOHANG COUNT %d FROM line\r\n", all)
	require.NoError(t, err)
	_, bodies, err := w.readJobs()
	require.NoError(t, err)
	require.Len(t, bodies, gone)
	for _, body := range bodies {
		require.Equal(t, strconv.Itoa(next), body)
		next++
	}
	checkAlive(t, p)
}

// If consumers disconnect while jobs come, no job is lost, and none is delivered to two of the others. A job that went
// to a disconnected consumer comes again after its RETRY at the latest.
func TestConsumersDisconnectDuringDelivery(t *testing.T) {
	t.Parallel()
	p := start(t)
	c := p.Dial(t)
	const all, gone = 2000, 500
	clients := connectMany(t, p.Addr, all)
	blockInOrder(t, c, "line", clients)
	rng := seed.Rand(t)
	leaving := rng.Perm(all)[:gone]
	left := make(map[int]bool, gone)
	for _, i := range leaving {
		left[i] = true
	}
	vanished := make(chan struct{})
	go func() {
		defer close(vanished)
		for k, i := range leaving {
			if k%2 == 0 {
				clients[i].reset()
			} else {
				_ = clients[i].Close()
			}
		}
	}()
	producer := dial(t, p.Addr)
	const retry = 3 // seconds
	for i := range all {
		_, err := fmt.Fprintf(producer, "ADDJOB line %d 0 RETRY %d\r\n", i, retry)
		require.NoError(t, err)
	}
	_, err := readIDs(producer, all)
	require.NoError(t, err)
	<-vanished

	got := map[string]bool{}
	acks := dial(t, p.Addr)
	take := func(w *conn) {
		id, bodies, err := w.readJobs()
		require.NoError(t, err)
		require.Len(t, bodies, 1)
		require.False(t, got[bodies[0]], "job %s was delivered twice", bodies[0])
		got[bodies[0]] = true
		require.NoError(t, acks.request("ACKJOB "+id[0]+"\r\n", ":1"))
	}
	for i, w := range clients {
		if !left[i] {
			take(w)
		}
	}
	begun := time.Now()
	atOnce := 0
	last := dial(t, p.Addr)
	for len(got) < all {
		_, err := fmt.Fprint(last, "GETJOB TIMEOUT 10000 FROM line\r\n")
		require.NoError(t, err)
		take(last)
		if time.Since(begun) < time.Second {
			atOnce++
		}
	}
	t.Logf("of %d jobs, %d came only after their RETRY", gone, gone-atOnce)
	require.Zero(t, info(t, c, "jobs", "registered_jobs"))
	checkAlive(t, p)
}
