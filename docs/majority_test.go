//go:build integration

package docs

import (
	"testing"
	"time"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The alert leaves time for a rolling upgrade. Like a node of 0.7, the third node has no majority rule.
func TestUnprotectedAlert(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	p := watch(t, nodes[0].Dial(t), nodes[1].Dial(t))
	p.pass(time.Hour)
	p.fires()

	old := servertest.Start(t, "--cluster-require-majority", "no")
	servertest.Join(t, append(nodes, old)...)
	p.await("disqo_cluster_unprotected 1")
	const firing = `count(ALERTS{alertname="DisqoUnprotected",alertstate="firing"})`
	p.pass(29 * time.Minute)
	p.value(firing)
	p.pass(2 * time.Minute)
	p.value(firing, object{"labels": "{}", "value": 1})

	old.Dial(t).ConfigSet("cluster-require-majority", "auto")
	p.await("disqo_cluster_voters 3")
	for _, n := range nodes {
		watch(t, n.Dial(t)).await("disqo_cluster_unprotected 0")
	}
	p.pass(time.Minute)
	p.value(firing)
	p.check()
}
