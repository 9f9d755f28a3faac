//go:build integration

package browser

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// At a node that holds none of the jobs, the user retries a group of similar errors, finds a job by its number, and pauses its tube.
func TestSimilarErrorsAndNumbers(t *testing.T) {
	t.Parallel()
	for _, profile := range []string{"disque", "production"} {
		t.Run(profile, func(t *testing.T) {
			nodes := servertest.Cluster(t, 2, "--http-port", "any", "--beanstalk-port", "any", "--profile", profile)
			c := nodes[0].Dial(t)
			holder := nodes[1].Dial(t)
			var charges []string
			for i := range 12 {
				charges = append(charges, holder.Job("payments", "x", "REPLICATE", "1"))
				bury(t, holder, charges[i], "REASON", fmt.Sprintf("HTTPError: 502 for /charges/%d?a=b&c\ntrace", 1000+i))
			}
			bury(t, holder, holder.Job("payments", "x", "REPLICATE", "1"), "REASON", "KeyError: line 7")
			for _, to := range []string{"ann@example.com", "bob@example.org"} {
				bury(t, holder, holder.Job("payments", "x", "REPLICATE", "1"), "REASON", "HTTPError: 410 for /charges/7?a=b&c")
				bury(t, holder, holder.Job("payments", "x", "REPLICATE", "1"), "REASON", "no mailbox "+to)
			}
			b := open(t, c, "", false)
			b.visit("#/queue/payments/dead/similar/" + url.PathEscape("HTTPError: # for /charges/#?a=b&c"))
			b.rows(14)
			b.visit("#/queue/payments/dead")
			b.until("[...document.querySelectorAll('#reasons td.num')].map((e) => e.innerText).join() === '12,2,2,1'")
			b.rows(17)
			b.seeIn("#reasons", "KeyError: line 7")
			b.clickInRow("details vary", "a")
			b.rows(12)
			b.clickInRow("details vary", "button")
			b.seeIn("dialog", "Retry 12 jobs?")
			b.click("Cancel")
			b.until("document.querySelector('dialog') === null")
			require.Empty(t, jobsIn(t, c, "payments", "queued"))
			b.clickInRow("details vary", "button")
			b.seeIn("dialog", "HTTPError: 502")
			bury(t, holder, holder.Job("payments", "x", "REPLICATE", "1"), "REASON", "HTTPError: 502 for /charges/9?a=b&c") // not among those 12
			b.click("Retry")
			b.see("12 jobs queued again.")
			require.ElementsMatch(t, charges, jobsIn(t, c, "payments", "queued"))

			number := put(t, nodes[1], "invoice")
			b.search(number)
			b.seeIn("#jobs", "invoice")
			b.visit(jobView(number))
			b.seeIn("#body", "invoice")
			b.click("default")
			b.click("Pause")
			b.see("Delivery paused on all 2 nodes.")
		})
	}
}

// put adds a job to the tube default, and returns its number.
func put(t *testing.T, s *servertest.Server, body string) (number string) {
	t.Helper()
	conn := servertest.Dial(t, s.Broker.BeanstalkAddr().String()).Conn
	_, err := fmt.Fprintf(conn, "put 0 0 60 %d\r\n%s\r\n", len(body), body)
	require.NoError(t, err)
	_, err = fmt.Fscanf(conn, "INSERTED %s", &number)
	require.NoError(t, err)
	return number
}
