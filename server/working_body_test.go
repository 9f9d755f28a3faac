package server_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestWorkingBody(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t, "--appendonly", "yes")
	c := srv.Dial(t)
	id := c.Job("q", "first", "RETRY", "60", "UNIQUE", "k")
	first := deliveryFrom(t, c, "q")
	for _, body := range []string{"", "PROGRESS", strings.Repeat("x", 1<<20), "a\r\n\x00 b"} {
		srv.Advance(40 * time.Second)
		require.Equal(t, ":60\r\n", c.Do("WORKING", first, "body", body))
		require.Equal(t, body, c.Fields("SHOW", id)["body"])
		c.GetNone("q")
	}
	c.Expect("60 60", "WORKING "+first+" BODY second PROGRESS 1%", "WORKING "+first+" PROGRESS 2% BODY third")
	require.Equal(t, "2%", c.Fields("SHOW", id, "FULL")["progress"])
	c.Expect("OK QUEUED [60]", "MULTI", "WORKING "+first+" BODY saved", "EXEC")

	srv.StopAndStart(t)
	c = srv.Dial(t)
	srv.Advance(62 * time.Second) // the lease and the back-off
	second := deliveryFrom(t, c, "q")
	c.Expect("0", "WORKING "+first+" BODY stale")
	require.Equal(t, "saved", c.Fields("SHOW", id)["body"])
	require.Equal(t, id, c.Job("q", "again", "UNIQUE", "k"))
	c.Expect("1", "ACKJOB "+second)
	require.Regexp(t, "^-NOJOB", c.Do("WORKING", second, "BODY", "late"))
}

// A save may arrive after the NACK of a worker that has given up on it. It must not take the job out of its queue, or end its sleep.
func TestLateWorkingBody(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t)
	c := srv.Dial(t)
	id := c.Job("q", "first", "RETRY", "60")
	for _, delay := range []string{"0", "10"} {
		delivery := deliveryFrom(t, c, "q")
		c.Expect("1 0", "NACK "+delivery+" FREE DELAY "+delay+" BODY latest", "WORKING "+delivery+" BODY late")
		srv.Advance(11 * time.Second)
		c.Expect("1", "QLEN q")
		require.Equal(t, "latest", c.Fields("SHOW", id)["body"])
	}

	lapsed := deliveryFrom(t, c, "q")
	srv.Advance(62 * time.Second) // the lease and the back-off
	c.Expect("1 60 0", "QLEN q", "WORKING "+lapsed+" BODY slow", "QLEN q")
	require.Equal(t, "slow", c.Fields("SHOW", id)["body"])
}

func TestRefusedWorkingBodyChangesNothing(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t, "--max-job-size", "1kb")
	c := srv.Dial(t)
	id := c.Job("q", "first", "RETRY", "60")
	delivery := deliveryFrom(t, c, "q")
	srv.Advance(40 * time.Second)
	for want, words := range map[string][]string{
		"BODY needs the token":      {id, "body", "x"},
		"exceeds max-job-size":      {delivery, "BODY", strings.Repeat("x", 1025)},
		"exceeds the limit of 512":  {delivery, "BODY", "x", "PROGRESS", strings.Repeat("x", 513)},
		"wrong number of arguments": {delivery, "BODY"},
		"syntax error":              {delivery, "BODY", "x", "BODY", "y"},
		"TTL":                       {delivery, "BODY", "x", "TTL", "5"},
	} {
		require.Regexp(t, "^-ERR .*"+want, c.Do(append([]string{"WORKING"}, words...)...))
	}
	srv.Advance(22 * time.Second) // the rest of the lease, and the back-off
	require.Equal(t, "first", c.GetOne("q").Body)

	once := c.Job("once", "first", "RETRY", "0")
	c.Expect("0", "WORKING "+deliveryFrom(t, c, "once")+" BODY x")
	require.Equal(t, "first", c.Fields("SHOW", once)["body"])
}

// A quota counts the body, and only a full node refuses it.
func TestWorkingBodyAndMemory(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--maxmemory", "16mb").Dial(t)
	c.Expect("OK", "QSET q MAXBYTES 1000")
	var deliveries []string
	for range 20 {
		c.Job("q", "small")
		deliveries = append(deliveries, deliveryFrom(t, c, "q"))
	}
	large := strings.Repeat("x", 2<<20)
	replies := servertest.Each(c, deliveries, func(d string) []string { return []string{"WORKING", d, "BODY", large} })
	require.Equal(t, ":300\r\n", replies[0])
	require.Regexp(t, "^-OOM", replies[19])
	id, _, _ := strings.Cut(deliveries[19], ":")
	require.Equal(t, "small", c.Fields("SHOW", id)["body"])
	c.Expect("300", "WORKING "+deliveries[0]+" BODY shorter")
	c.ConfigSet("maxmemory", "1gb")
	require.Regexp(t, "^-MAXLEN", c.Do("ADDJOB", "q", "x", "0"))
}

func TestWorkingBodyOverHTTP(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any", "--max-job-size", "1kb").Dial(t)
	base := "http://127.0.0.1:" + c.Info("server", "http_port") + "/v1/jobs/"
	id := c.Job("q", "first")
	delivery := url.PathEscape(deliveryFrom(t, c, "q"))
	for _, test := range []struct {
		path, content string
		status        int
		body          string
	}{
		{delivery + ":working", "ignored", http.StatusOK, "first"},
		{delivery + ":working?newbody=true&progress=half", "second", http.StatusOK, "second"},
		{url.PathEscape(id) + ":1:working?newbody=true", "stale", http.StatusOK, "second"},
		{url.PathEscape(id) + ":working?newbody=true", "no token", http.StatusBadRequest, "second"},
		{delivery + ":working?newbody=true", strings.Repeat("x", 1025), http.StatusRequestEntityTooLarge, "second"},
		{delivery + ":working?newbody=true", "", http.StatusOK, ""},
	} {
		res, err := http.Post(base+test.path, "application/octet-stream", strings.NewReader(test.content))
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		require.Equal(t, test.status, res.StatusCode, test.path)
		require.Equal(t, test.body, c.Fields("SHOW", id)["body"])
	}
}

// Any node takes the command, and each holder gets the body.
func TestWorkingBodyInACluster(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3)
	first := nodes[0].Dial(t)
	id := first.Job("q", "first", "REPLICATE", "2")
	delivery := deliveryFrom(t, first, "q")
	for _, n := range nodes {
		c := n.Dial(t)
		require.Equal(t, ":300\r\n", c.Do("WORKING", delivery, "BODY", n.Addr))
		c.Expect("0", "WORKING "+id+":1 BODY stale")
		servertest.Until(t, "two holders have the body", 10*time.Second, func() bool {
			holders := 0
			for _, holder := range nodes {
				if strings.Contains(holder.Dial(t).Do("SHOW", id), n.Addr) {
					holders++
				}
			}
			return holders >= 2 // a slow answer to ADDJOB makes a third copy
		})
	}
}
