//go:build integration

package browser

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// At a node that holds none of the jobs, the user retries a group of similar errors, finds a job by its number, and pauses its tube.
func TestSimilarErrorsAndNumbers(t *testing.T) {
	t.Parallel()
	for _, profile := range []string{"none", "production"} {
		t.Run(profile, func(t *testing.T) {
			nodes := servertest.Cluster(t, 2, "--http-port", "0", "--beanstalk-port", "any", "--profile", profile)
			c, holder := nodes[0].Dial(t), nodes[1].Dial(t)
			var charges []string
			for i := range 12 {
				charges = append(charges, holder.Job("payments", "x", "REPLICATE", "1"))
				bury(t, holder, charges[i], "REASON", fmt.Sprintf("HTTPError: 502 for /charges/%d?a=b&c\ntrace", 1000+i))
			}
			bury(t, holder, holder.Job("payments", "x", "REPLICATE", "1"), "REASON", "KeyError: line 7")
			b := open(t, c, "", false)
			b.visit("#/queue/payments/dead")
			b.shows("#reasons tbody tr", 2)
			b.seeIn("#reasons", "KeyError: line 7")
			b.clickInRow("numbers or IDs vary", "a")
			b.rows(12)
			b.clickInRow("numbers or IDs vary", "button")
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
