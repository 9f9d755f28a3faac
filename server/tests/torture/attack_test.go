//go:build linux && torture

package torture

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	protocolError = "-ERR Protocol error: "
	tooSlow       = "-ERR the command did not arrive whole within command-timeout\r\n"
)

// attacks are inputs that crash the library redcon, keep it busy or fill its memory. want is everything that the server
// replies before it closes the connection. If want is empty, the server ignores the input, and the connection still
// works.
var attacks = []struct{ name, in, want string }{
	{"bulk of MaxInt64", "*1\r\n$9223372036854775807\r\n", protocolError + "invalid bulk length\r\n"},
	{"bulk of MaxInt64 and payload", "*1\r\n$9223372036854775807\r\nx\r\n", protocolError + "invalid bulk length\r\n"},
	{"bulk of -2", "*1\r\n$-2\r\nx\r\n", protocolError + "invalid bulk length\r\n"},
	{"bulk that wraps around", "*1\r\n$18446744073709551620\r\nPING\r\n", protocolError + "invalid bulk length\r\n"},
	{"count of 10^9", "*1000000000\r\n", protocolError + "invalid multibulk length\r\n"},
	{"count of 9*10^18", "*9000000000000000000\r\n", protocolError + "invalid multibulk length\r\n"},
	{"count that wraps around", "*18446744073709551617\r\n$4\r\nPING\r\n", protocolError + "invalid multibulk length\r\n"},
	{"2^20 arguments", "*1048576\r\n$1\r\na\r\n", protocolError + "too many arguments (1048576), the limit is 65536 (max-arguments)\r\n"},
	{"commands before the attack", "PING\r\nPING\r\n*1\r\n$-2\r\n", "+PONG\r\n+PONG\r\n" + protocolError + "invalid bulk length\r\n"},
	{"inline without end", strings.Repeat("A", 100_000), protocolError + "too big inline request\r\n"},
	{"count without end", "*" + strings.Repeat("1", 100_000), protocolError + "too big mbulk count string\r\n"},
	{"bulk length without end", "*1\r\n$" + strings.Repeat("1", 100_000), protocolError + "too big bulk count string\r\n"},
	{"unbalanced quotes", "PING \"\r\n", protocolError + "unbalanced quotes in request\r\n"},
	{"no CRLF behind a bulk", "*1\r\n$4\r\nPINGPONG\r\n", protocolError + "expected CRLF after bulk\r\n"},
	{"commands behind QUIT", "QUIT\r\nADDJOB after quit 0\r\n", "+OK\r\n"},
	{"bulk of 512 MiB, never sent", "*1\r\n$536870912\r\n", tooSlow},
	{"half a command", "*3\r\n$6\r\nADDJOB\r\n$1\r\n", tooSlow},
	{"half a line", "PING", tooSlow},
	{"negative Tile38 line", "$-2 x\r\n$9223372036854775807 x", "-ERR unknown command '$-2'\r\n" + tooSlow},
	{"count of 0", "*0\r\n", ""},
	{"count of -1", "*-1\r\n", ""},
	{"a million empty arrays", strings.Repeat("*0\r\n", 1<<20), ""},
	{"a million blank lines", strings.Repeat("\n", 1<<20), ""},
}

func TestAttacks(t *testing.T) {
	t.Parallel()
	p := start(t, "--command-timeout", "1")
	checkAlive(t, p)
	before := p.Resident(t)
	for _, a := range attacks {
		t.Run(a.name, func(t *testing.T) {
			begun := time.Now()
			used := cpu(t, p)
			w := dial(t, p.Addr)
			_, err := io.WriteString(w, a.in)
			require.NoError(t, err)
			if a.want == "" {
				require.NoError(t, w.request("PING\r\n", "+PONG"))
			} else {
				heard, err := w.readAll()
				require.NoError(t, err, "not closed")
				require.Equal(t, a.want, heard)
			}
			require.Less(t, time.Since(begun), 25*time.Second, "the default command-timeout is 30 s")
			require.Less(t, cpu(t, p)-used, time.Second)
			checkAlive(t, p)
		})
	}
	grown := peak(t, p) - before
	t.Logf("%s more memory at the peak", mb(grown))
	require.Less(t, grown, int64(16*mib))
}

// A command can arrive one byte at a time. redcon uses a stack frame for each read of an incomplete command, and
// crashes after 850,000 of them. It also reads the command from the start each time.
func TestOneByteSegments(t *testing.T) {
	p := start(t)
	checkAlive(t, p)
	before := peak(t, p)
	const body, total = 600_000, 850_000
	stream := servertest.Command("ADDJOB", "bytes", strings.Repeat("x", body), "0")
	pings := 0
	for ; len(stream) < total; pings++ {
		stream = append(stream, servertest.Command("PING")...)
	}
	w := dial(t, p.Addr) // Go sets TCP_NODELAY, so each byte is a packet
	begun := time.Now()
	answered := make(chan error, 1)
	go func() {
		_, err := w.readLine()
		for i := 0; i < pings && err == nil; i++ {
			err = w.expect("+PONG")
		}
		answered <- err
	}()
	for i := range stream {
		_, err := w.Write(stream[i : i+1])
		require.NoError(t, err)
	}
	require.NoError(t, <-answered)
	t.Logf("%d packets in %v, %v of processor time, %s more memory", len(stream), time.Since(begun), cpu(t, p), mb(peak(t, p)-before))
	require.Less(t, cpu(t, p), 15*time.Second, "a quadratic parser would read 10^11 bytes")
	require.Less(t, peak(t, p)-before, int64(16*mib))
	checkAlive(t, p)
}

// A command with 160,000 arguments needs little processor time. The library redcon needs 2 s for it.
func TestManyArgumentsInSegments(t *testing.T) {
	p := start(t, "--max-arguments", "200000")
	checkAlive(t, p)
	args := append([]string{"GETJOB", "NOHANG", "FROM"}, strings.Split(strings.Repeat("q", 160_000), "")...)
	in := servertest.Command(args...)
	w := dial(t, p.Addr)
	begun := time.Now()
	used := cpu(t, p)
	for rest := in; len(rest) > 0; {
		n := min(1460, len(rest))
		_, err := w.Write(rest[:n])
		require.NoError(t, err)
		rest = rest[n:]
	}
	require.NoError(t, w.expect("*-1"))
	t.Logf("%d bytes in %v, %v of processor time", len(in), time.Since(begun), cpu(t, p)-used)
	require.Less(t, cpu(t, p)-used, time.Second)
	checkAlive(t, p)
}

// If a client sends 64 MiB of commands before it reads, it still gets all replies, and another client is not slower.
func TestUnreadPipeline(t *testing.T) {
	p := start(t)
	checkAlive(t, p)
	alone := otherClientP99(t, p, time.Second, func() {})
	before := peak(t, p)
	pair := append(servertest.Command("PING"), servertest.Command("QLEN", "none")...)
	chunk := bytes.Repeat(pair, mib/len(pair))
	w := dial(t, p.Addr)
	var sent, read time.Duration
	loaded := otherClientP99(t, p, 0, func() {
		begun := time.Now()
		for range 64 {
			_, err := w.Write(chunk)
			require.NoError(t, err)
		}
		sent = time.Since(begun)
		for i := range 64 * (mib / len(pair)) {
			require.NoError(t, w.expect("+PONG"), "pair %d", i)
			require.NoError(t, w.expect(":0"), "pair %d", i)
		}
		read = time.Since(begun) - sent
	})
	grown := peak(t, p) - before
	t.Logf("sent in %v, read in %v; p99 of another client %v, alone %v; %s more memory at the peak", sent, read, loaded, alone, mb(grown))
	require.Less(t, grown, int64(64*mib))
	require.Less(t, loaded, 2*alone+500*time.Millisecond)
	require.NoError(t, w.request("PING\r\n", "+PONG"))
	checkAlive(t, p)
}

// If a client reads no replies, and they exceed client-output-buffer-limit, the server stops reading its commands. It
// closes the connection after client-write-timeout.
func TestUnreadBeyondTheLimit(t *testing.T) {
	t.Parallel()
	p := start(t, "--client-write-timeout", "1", "--client-output-buffer-limit", "normal 16mb 0 0")
	checkAlive(t, p)
	before := peak(t, p)
	pings := bytes.Repeat([]byte("PING\n"), mib)
	w := dial(t, p.Addr)
	begun := time.Now()
	_, err := w.Write(pings)
	for err == nil && time.Since(begun) < waitTimeout {
		_, err = w.Write(pings)
	}
	took := time.Since(begun)
	grown := peak(t, p) - before
	require.Error(t, err)
	require.Less(t, took, waitTimeout, "the server continues to read")
	t.Logf("closed after %v; %s more memory at the peak", took, mb(grown))
	require.Less(t, grown, int64(64*mib))
	checkAlive(t, p)
}

// otherClientP99 returns the 99th percentile of the times that another client needs for its commands while do runs. It
// measures for at least this long.
func otherClientP99(t *testing.T, p *servertest.Process, atLeast time.Duration, do func()) time.Duration {
	t.Helper()
	stop := make(chan struct{})
	done := make(chan error, 1)
	var took []time.Duration
	go func() {
		var err error
		took, err = work(p.Addr, "others", time.Millisecond, stop)
		done <- err
	}()
	enough := time.After(atLeast)
	func() {
		defer close(stop)
		do()
		<-enough
	}()
	require.NoError(t, <-done, "another client")
	return percentile(took, 99)
}

// If a consumer does not read its jobs, the server closes the connection and queues them again at once. Their RETRY
// would need an hour.
func TestUnreadJobs(t *testing.T) {
	p := start(t, "--client-write-timeout", "1")
	const jobs = 48
	producer := p.Dial(t)
	body := strings.Repeat("x", mib)
	for range jobs {
		producer.Job("large", body, "RETRY", "3600")
	}
	before := p.Resident(t)
	w := dial(t, p.Addr)
	require.NoError(t, w.SetReadBuffer(64*kib))
	begun := time.Now()
	_, err := fmt.Fprintf(w, "GETJOB COUNT %d FROM large\r\n", jobs)
	require.NoError(t, err)
	servertest.Until(t, "the jobs are sent to the client", waitTimeout, func() bool { return producer.Do("QLEN", "large") == ":0\r\n" })
	servertest.Until(t, "the client is closed", waitTimeout, func() bool { return info(t, producer, "clients", "connected_clients") == 1 })
	took := time.Since(begun)
	var back int
	_, err = fmt.Sscanf(producer.Do("QLEN", "large"), ":%d", &back)
	require.NoError(t, err)
	t.Logf("closed after %v; %d of %d jobs are queued again, the others were in the kernel's buffers; %s more memory at the peak",
		took, back, jobs, mb(peak(t, p)-before))
	require.Less(t, took, 10*time.Second, "the default client-write-timeout")
	require.GreaterOrEqual(t, back, jobs-12)
	require.Less(t, peak(t, p)-before, int64(5*jobs*mib), "the reply and the garbage that it leaves")
	next := dial(t, p.Addr)
	_, err = fmt.Fprintf(next, "GETJOB NOHANG COUNT %d WITHCOUNTERS FROM large\r\n", jobs)
	require.NoError(t, err)
	require.NoError(t, next.expect(fmt.Sprintf("*%d", back)))
	for range back {
		require.NoError(t, next.expect("*7"))
		for range 3 {
			_, err := next.readBulk()
			require.NoError(t, err)
		}
		for _, want := range []string{"$5", "nacks", ":0", "$21", "additional-deliveries", ":0"} {
			require.NoError(t, next.expect(want), "the lost delivery counts as a failure")
		}
	}
	checkAlive(t, p)
}

// A client that reads slowly is not closed. Its deadline starts again with every byte that it reads, and ends when it
// has read everything.
func TestSlowReader(t *testing.T) {
	t.Parallel()
	p := start(t, "--client-write-timeout", "1", "--command-timeout", "1", "--client-output-buffer-limit", "normal 1mb 0 0")
	w := dial(t, p.Addr)
	require.NoError(t, w.SetReadBuffer(64*kib))
	const n, size = 40, 256 * kib
	in := bytes.Repeat(servertest.Command("ECHO", strings.Repeat("x", size)), n)
	written := make(chan error, 1)
	go func() {
		_, err := w.Write(in)
		written <- err
	}()
	pace := time.NewTicker(100 * time.Millisecond)
	defer pace.Stop()
	for i := range n {
		<-pace.C
		b, err := w.readBulk()
		require.NoError(t, err, "reply %d", i)
		require.Len(t, b, size)
	}
	require.NoError(t, <-written)
	require.NoError(t, w.request("PING\r\n", "+PONG"))
	quiet := time.NewTimer(1500 * time.Millisecond) // longer than all deadlines so far
	<-quiet.C
	require.NoError(t, w.request("PING\r\n", "+PONG"), "an old deadline closed the connection")
}

// If a job is larger than max-job-size, the server skips it and returns an error. Afterwards the connection works as
// before, and command-timeout does not end it.
func TestOversizedJob(t *testing.T) {
	t.Parallel()
	p := start(t, "--command-timeout", "1")
	checkAlive(t, p)
	before := peak(t, p)
	w := dial(t, p.Addr)
	const refusal = "-ERR job of 5242880 bytes exceeds max-job-size 4194304"
	large := servertest.Command("ADDJOB", "q", strings.Repeat("x", 5*mib), "0")
	require.NoError(t, w.request(string(large), refusal))
	require.NoError(t, w.request("ADDJOB q small soon\r\n", "-ERR timeout is not an integer or out of range"))
	require.NoError(t, w.addJob("q"))
	require.NoError(t, w.request(string(large), refusal))
	pause := time.NewTimer(1500 * time.Millisecond)
	<-pause.C
	require.NoError(t, w.request("QLEN q\r\n", ":1"), "command-timeout must not end an idle connection")
	for _, piece := range []string{"*", "0\r\n"} { // this is not a command
		_, err := io.WriteString(w, piece)
		require.NoError(t, err)
		<-time.After(50 * time.Millisecond)
	}
	pause.Reset(1500 * time.Millisecond)
	<-pause.C
	require.NoError(t, w.request("QLEN q\r\n", ":1"), "command-timeout must not end an idle connection")
	grown := peak(t, p) - before
	t.Logf("%s more memory at the peak", mb(grown))
	require.Less(t, grown, int64(16*mib))
	checkAlive(t, p)
}

// If a client announces a large argument and does not send it, the server uses only memory for what it received.
func TestAnnouncedAndDropped(t *testing.T) {
	p := start(t)
	c := p.Dial(t)
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
	before := peak(t, p)
	open := descriptors(t, p)
	for _, size := range []int{4 * mib, 100 * mib, 512 * mib} {
		for range 50 {
			w := dial(t, p.Addr)
			_, err := fmt.Fprintf(w, "*4\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$%d\r\n%s", size, strings.Repeat("x", 1000))
			require.NoError(t, err)
		}
	}
	servertest.Until(t, "all are connected", waitTimeout, func() bool { return info(t, c, "clients", "connected_clients") == 151 })
	require.Less(t, peak(t, p)-before, int64(24*mib))
	for range 10 {
		w := dial(t, p.Addr)
		_, err := fmt.Fprintf(w, "*4\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$%d\r\n%s", 100*mib, strings.Repeat("x", 10*mib))
		require.NoError(t, err)
		w.reset()
	}
	grown := peak(t, p) - before
	t.Logf("%s more memory at the peak", mb(grown))
	require.Less(t, grown, int64(32*mib))
	require.Equal(t, "*-1\r\n", c.Do("QSTAT", "q"))
	servertest.Until(t, "the server has closed the reset connections", waitTimeout, func() bool { return descriptors(t, p) <= open+151 })
	checkAlive(t, p)
}

// If clients send garbage, the server returns errors, or closes the connection after command-timeout.
func TestGarbage(t *testing.T) {
	p := start(t, "--command-timeout", "1")
	checkAlive(t, p)
	before := peak(t, p)
	rng := seed.Rand(t)
	alphabets := []string{"", "*$\r\n0123456789-", "\r\n\"'\\x ", "*1\r\n$", "PINGADDJOB \r\n*$123"}
	var all []*conn
	for round := range 200 {
		noise := make([]byte, 1+rng.IntN(1<<rng.IntN(18)))
		alphabet := alphabets[round%len(alphabets)]
		for i := range noise {
			noise[i] = byte(rng.Uint32())
			if alphabet != "" {
				noise[i] = alphabet[int(noise[i])%len(alphabet)]
			}
		}
		w := dial(t, p.Addr)
		_, _ = w.Write(noise) // the server may close the connection first
		_ = w.CloseWrite()
		all = append(all, w)
	}
	for _, w := range all {
		heard, err := w.readAll()
		require.NoError(t, err, "not closed")
		for line := range strings.Lines(heard) {
			require.True(t, strings.HasPrefix(line, "-ERR ") || line == "+PONG\r\n", "%q", line)
		}
	}
	require.Less(t, peak(t, p)-before, int64(32*mib))
	checkAlive(t, p)
}

// Programs that use another protocol are disconnected within command-timeout.
func TestOtherProtocols(t *testing.T) {
	p := start(t, "--command-timeout", "1")
	t.Run("TLS", func(t *testing.T) {
		begun := time.Now()
		w := dial(t, p.Addr)
		require.Error(t, tls.Client(w, &tls.Config{ServerName: "localhost"}).Handshake())
		_, _ = w.readAll()
		require.Less(t, time.Since(begun), 25*time.Second, "the default command-timeout is 30 s")
		checkAlive(t, p)
	})
	t.Run("HTTP", func(t *testing.T) {
		w := dial(t, p.Addr)
		_, err := io.WriteString(w, "GET / HTTP/1.1\r\nHost: localhost\r\nAccept: */*\r\n\r\n")
		require.NoError(t, err)
		require.NoError(t, w.expect("-ERR unknown command 'GET': Disqo keeps jobs and no other values; put them into the jobs, or keep a Redis for them; see docs/migrate/redis.md"))
		_ = w.CloseWrite()
		heard, err := w.readAll()
		require.NoError(t, err)
		for line := range strings.Lines(heard) {
			require.True(t, strings.HasPrefix(line, "-ERR unknown command '"), "%q", line)
		}
		checkAlive(t, p)
	})
}
