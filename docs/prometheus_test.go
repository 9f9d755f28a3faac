//go:build integration

package docs

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/disqo/disqo/server/tests/servertest"
)

// scrapeEvery is Prometheus' interval in these tests.
const scrapeEvery = 15 * time.Second

// testTimeout bounds waits for a broker.
const testTimeout = 30 * time.Second

// prometheus is what Prometheus would know of brokers and workers that it scrapes: real answers of
// them, told to promtool as if there were more time between them.
type prometheus struct {
	t      *testing.T
	nodes  []target
	series map[string][]string // the samples of each, one an interval
	passed int                 // intervals
	checks []object            // expressions and their values, as promtool's tests have them
}

// target is the HTTP side of a broker or a worker.
type target struct{ job, instance, url string }

func watch(t *testing.T, nodes ...*servertest.Client) *prometheus {
	t.Helper()
	servertest.Need(t, "promtool")
	p := &prometheus{t: t, series: map[string][]string{}}
	for i, c := range nodes {
		p.nodes = append(p.nodes, target{"disqo", fmt.Sprintf("node%d:8711", i), "http://127.0.0.1:" + c.Info("server", "http_port") + "/metrics"})
	}
	return p
}

// scrape returns what a target says, "" if it does not answer.
func (n *target) scrape(t *testing.T) string {
	t.Helper()
	res, err := http.Get(n.url)
	if err != nil {
		return ""
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, res.StatusCode, "%s", body)
	return string(body)
}

var sample = regexp.MustCompile(`(?m)^(disqo_\w+)(?:\{(.*)\})? (\S+)$`)

// pass scrapes the targets, and lets that much time pass in which they stay as they are.
func (p *prometheus) pass(span time.Duration) {
	p.t.Helper()
	intervals := int(span / scrapeEvery)
	for _, n := range p.nodes {
		labels := fmt.Sprintf("instance=%q,job=%q", n.instance, n.job)
		body := n.scrape(p.t)
		up := "1"
		if body == "" {
			up = "0"
		}
		p.add("up{"+labels+"}", intervals, func(int) string { return up })
		for _, m := range sample.FindAllStringSubmatch(body, -1) {
			value, err := strconv.ParseFloat(m[3], 64)
			require.NoError(p.t, err)
			aging := m[1] == "disqo_queue_oldest_job_age_seconds" && value > 0 // since the beginning
			p.add(m[1]+"{"+strings.Trim(labels+","+m[2], ",")+"}", intervals, func(i int) string {
				if aging {
					return number(value + (time.Duration(p.passed+i) * scrapeEvery).Seconds())
				}
				return number(value)
			})
		}
	}
	p.passed += intervals
}

// await waits until some target has a sample.
func (p *prometheus) await(line string) {
	p.t.Helper()
	servertest.Until(p.t, line, testTimeout, func() bool {
		return slices.ContainsFunc(p.nodes, func(n target) bool { return strings.Contains(n.scrape(p.t), line+"\n") })
	})
}

func number(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// add adds samples to a series, which may have been away.
func (p *prometheus) add(series string, intervals int, value func(i int) string) {
	list := p.series[series]
	for len(list) < p.passed {
		list = append(list, "stale")
	}
	for i := range intervals {
		list = append(list, value(i))
	}
	p.series[series] = list
}

// fires says which alerts there are now.
func (p *prometheus) fires(alerts ...string) {
	samples := make([]object, len(alerts))
	for i, name := range alerts {
		samples[i] = object{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1}
	}
	p.value(`group by (alertname) (ALERTS{alertstate="firing"})`, samples...)
}

// firesFor says that there is an alert now, and about which queue; "" is none. The only other alerts are those given, which have no queue.
func (p *prometheus) firesFor(alert, queue string, others ...string) {
	labels := strings.Replace(fmt.Sprintf("{alertname=%q,queue=%q}", alert, queue), `,queue=""`, "", 1)
	samples := []object{{"labels": labels, "value": 1}}
	for _, name := range others {
		samples = append(samples, object{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
	}
	p.value(`group by (alertname, queue) (ALERTS{alertstate="firing"})`, samples...)
}

// value says what an expression is now.
func (p *prometheus) value(expression string, samples ...object) {
	at := time.Duration(p.passed-1) * scrapeEvery
	p.checks = append(p.checks, object{"expr": expression, "eval_time": at.String(), "exp_samples": samples})
}

// showsPanels says that each expression of a Grafana dashboard finds something now.
func (p *prometheus) showsPanels(file string, panels int) {
	p.t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(p.t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	require.NoError(p.t, json.Unmarshal(text, &dashboard))
	require.Len(p.t, dashboard.Panels, panels)
	variables := strings.NewReplacer("$job", ".*", "$instance", ".*", "$__rate_interval", (4 * scrapeEvery).String())
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			expr := variables.Replace(target.Expr)
			require.NotContains(p.t, expr, "$", panel.Title)
			p.value("count(("+expr+") > 0) > bool 0", object{"labels": "{}", "value": 1})
		}
	}
}

// check asks promtool whether all that was said is so.
func (p *prometheus) check() {
	p.t.Helper()
	dir, err := os.Getwd()
	require.NoError(p.t, err)
	rules := []string{filepath.Join(dir, "alerts.yml"), filepath.Join(dir, "worker-alerts.yml")}
	var input []object
	for series, values := range p.series {
		for len(values) < p.passed {
			values = append(values, "stale")
		}
		input = append(input, object{"series": series, "values": strings.Join(values, " ")})
	}
	text, err := yaml.Marshal(object{
		"rule_files": rules, "evaluation_interval": scrapeEvery.String(),
		"tests": []object{{"interval": scrapeEvery.String(), "input_series": input, "promql_expr_test": p.checks}},
	})
	require.NoError(p.t, err)
	file := filepath.Join(p.t.TempDir(), "test.yml")
	require.NoError(p.t, os.WriteFile(file, text, 0o600))
	promtool(p.t, nil, "test", "rules", file)
}

// promtool runs it, and requires that it finds nothing wrong.
func promtool(t *testing.T, in io.Reader, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), servertest.Need(t, "promtool"), args...)
	cmd.Stdin = in
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
