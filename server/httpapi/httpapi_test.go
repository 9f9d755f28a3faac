package httpapi_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// site is the HTTP side of a broker, and a RESP client of the same broker.
type site struct {
	t    *testing.T
	c    *servertest.Client
	base string
}

func start(t *testing.T, directives ...string) *site {
	t.Helper()
	c := servertest.Start(t, append([]string{"--http-port", "any"}, directives...)...).Dial(t)
	return &site{t, c, ""}
}

// baseURL returns the URL of the broker. The first call asks the broker for its port, so the client must be logged in
// by then if there is a password.
func (s *site) baseURL() string {
	if s.base == "" {
		s.base = "http://127.0.0.1:" + s.c.Info("server", "http_port")
	}
	return s.base
}

func (s *site) request(method, path string, headers ...string) (code int, body string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, s.baseURL()+path, nil)
	require.NoError(s.t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultClient.Do(r)
	require.NoError(s.t, err)
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	require.NoError(s.t, err)
	require.Equal(s.t, "nosniff", res.Header.Get("X-Content-Type-Options"))
	return res.StatusCode, string(b)
}

func (s *site) get(path string, headers ...string) (int, string) {
	s.t.Helper()
	return s.request(http.MethodGet, path, headers...)
}

func TestHealthAndReadiness(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, path := range []string{"/healthz", "/readyz"} {
		code, body := s.get(path)
		require.Equal(t, 200, code, path)
		require.Equal(t, "ok\n", body)
		code, _ = s.request(http.MethodPost, path)
		require.Equal(t, 405, code)
	}
	code, _ := s.get("/nothing")
	require.Equal(t, 404, code)
	require.Equal(t, "+OK\r\n", s.c.Do("CLUSTER", "LEAVING", "yes"))
	code, body := s.get("/readyz")
	require.Equal(t, 503, code)
	require.Equal(t, "not ready: it is leaving the cluster\n", body)
	code, _ = s.get("/healthz")
	require.Equal(t, 200, code)
	require.Equal(t, "+OK\r\n", s.c.Do("CLUSTER", "LEAVING", "no"))
	id := s.c.Job("q", strings.Repeat("x", 900), "REPLICATE", "1")
	require.Equal(t, "+OK\r\n", s.c.Do("CONFIG", "SET", "maxmemory", "1kb"))
	code, body = s.get("/readyz")
	require.Equal(t, 200, code, "consumers must get here to free memory")
	require.Equal(t, "ok, but no jobs are added: it is out of memory: more than 95 per cent of maxmemory is used\n", body)
	require.Equal(t, ":1\r\n", s.c.Do("ACKJOB", id))
	_, body = s.get("/readyz")
	require.Equal(t, "ok\n", body)
}

func TestDefaultChecksOfLoadBalancers(t *testing.T) {
	t.Parallel()
	s := start(t)
	addr := strings.TrimPrefix(s.baseURL(), "http://")
	require.Equal(t, "+OK\r\n", s.c.Do("CONFIG", "SET", "requirepass", "s3cret"))
	require.Equal(t, "+OK\r\n", s.c.Do("AUTH", "s3cret"))
	for _, status := range []string{"200 OK", "503 Service Unavailable"} {
		for _, request := range []string{
			"OPTIONS / HTTP/1.0", "OPTIONS /readyz HTTP/1.0", "GET / HTTP/1.0", "HEAD /readyz HTTP/1.0",
			"GET / HTTP/1.1\r\nHost: lb.example\r\nConnection: close\r\nUser-Agent: ELB-HealthChecker/2.0",
			"GET / HTTP/1.1\r\nHost: lb.example\r\nConnection: close\r\nUser-Agent: Azure Traffic Manager Endpoint Monitor",
			"GET / HTTP/1.1\r\nHost: lb.example\r\nConnection: close\r\nUser-Agent: Mozilla/5.0 (compatible; Cloudflare-Traffic-Manager/1.0)",
		} {
			nc, err := net.Dial("tcp", addr)
			require.NoError(t, err)
			_, err = io.WriteString(nc, request+"\r\n\r\n")
			require.NoError(t, err)
			answer, err := io.ReadAll(nc)
			require.NoError(t, err)
			require.NoError(t, nc.Close())
			require.Contains(t, string(answer), status, request)
		}
		require.Equal(t, "+OK\r\n", s.c.Do("CLUSTER", "LEAVING", "yes"))
	}
	code, _ := s.get("/")
	require.Equal(t, 401, code, "the dashboard needs the password")
}

// Metrics need the password of the broker. Health checks do not.
func TestPassword(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.baseURL()
	require.Equal(t, "+OK\r\n", s.c.Do("CONFIG", "SET", "requirepass", "s3cret"))
	code, body := s.get("/metrics")
	require.Equal(t, 401, code)
	require.NotContains(t, body, "disqo_")
	for _, wrong := range []string{"Basic ZGVmYXVsdDp4", "Bearer x", "Bearer", "Bearer s3cretx"} {
		code, _ = s.get("/metrics", "Authorization", wrong)
		require.Equal(t, 401, code, wrong)
	}
	for _, right := range []string{"Basic ZGVmYXVsdDpzM2NyZXQ=", "Bearer s3cret", "bearer s3cret"} {
		code, body = s.get("/metrics", "Authorization", right)
		require.Equal(t, 200, code, right)
		require.Contains(t, body, "disqo_build_info{")
	}
	code, _ = s.get("/healthz")
	require.Equal(t, 200, code)
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.c.Job("mail", "b", "REPLICATE", "1", "PRIORITY", "3")
	dead := s.c.Job("mail", "b", "REPLICATE", "1")
	require.Equal(t, ":1\r\n", s.c.Do("BURY", dead))
	s.c.Job("\xff\"\n", "b", "REPLICATE", "1")
	require.Equal(t, "+in\r\n", s.c.Do("PAUSE", "mail", "in"))
	code, body := s.get("/metrics")
	require.Equal(t, 200, code)
	for _, line := range []string{
		`disqo_jobs{state="queued"} 2`, `disqo_jobs{state="dead"} 1`,
		`disqo_queue_jobs{queue="mail",state="queued"} 1`, `disqo_queue_jobs{queue="mail",state="dead"} 1`,
		`disqo_queue_paused{direction="in",queue="mail"} 1`, `disqo_job_events_total{event="died"} 1`,
		`disqo_queue_jobs{queue="\"\\xff\\\"\\n\"",state="queued"} 1`,
		`disqo_command_duration_seconds_count{command="addjob"} 3`, `disqo_queues_not_listed 0`, `disqo_cluster_nodes 1`,
		`disqo_cluster_is_leader 1`, `disqo_cluster_has_leader 1`,
	} {
		require.Contains(t, body, line+"\n")
	}
	require.Regexp(t, `disqo_command_duration_seconds_bucket\{command="addjob",le="\+Inf"\} 3\n`, body)
	problems, err := promlint.New(strings.NewReader(body)).Lint()
	require.NoError(t, err)
	require.Empty(t, problems)
}

// The metrics that docs/alerts.yml and docs/grafana.json use exist.
func TestMetricsInDocs(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	c.Job("q", "b", "REPLICATE", "2", "SYNC", "2")
	s := &site{t, c, ""}
	s.must(204, "PUT", "/v1/settings/q", `{"active":1,"maxJobs":9,"maxBytes":9}`)
	_, body := s.get("/metrics")
	for _, file := range []string{"alerts.yml", "grafana.json"} {
		text, err := os.ReadFile("../../docs/" + file)
		require.NoError(t, err)
		names := regexp.MustCompile(`disqo_[a-z_]+`).FindAllString(string(text), -1)
		require.NotEmpty(t, names)
		for _, name := range names {
			require.Regexp(t, `(?m)^`+name+`[ {]`, body, file)
		}
	}
	require.Regexp(t, `(?m)^disqo_replication_duration_seconds_count 1$`, body)
	require.Regexp(t, `(?m)^disqo_peer_link_up\{peer="[0-9a-f]{40}"\} 1$`, body)
}

// Without http-port, the broker does not serve HTTP.
func TestOffByDefault(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	require.NotContains(t, c.Do("INFO", "server"), "http_port")
}
