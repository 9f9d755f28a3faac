//go:build integration

package browser

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The dashboard works under a path. If the proxy names the path, the URL needs no slash at its end.
func TestBehindAProxy(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	node := &url.URL{Scheme: "http", Host: "127.0.0.1:" + c.Info("server", "http_port")}
	under := func(path, named string) http.Handler {
		return http.StripPrefix(path, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(node)
			r.Out.Header.Set("X-Forwarded-Prefix", named)
		}})
	}
	mux := http.NewServeMux()
	mux.Handle("/silent/", under("/silent", ""))
	mux.Handle("/ops/named/", under("/ops/named", "/ops/named"))
	mux.Handle("/ops/named", under("/ops/named", "/ops/named"))
	proxy := httptest.NewServer(mux)
	t.Cleanup(proxy.Close) // after the browser, whose events would keep it open
	b := open(t, c, "", false)
	for _, path := range []string{"/silent/", "/ops/named"} {
		bury(t, c, c.Job("mail", "x"), "REASON", "bounced")
		b.do(chromedp.Navigate(proxy.URL + path + "#/queue/mail/dead"))
		b.click("Retry all…")
		b.click("Retry")
		b.see("1 job queued again.")
		b.tile("dead", "0")
		require.Equal(t, path, b.eval("location.pathname"))
	}
}
