package httpapi

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"time"
)

//go:embed dashboard
var files embed.FS

// pagesPolicy is the Content-Security-Policy. Pages can load resources only from this node. Inline scripts and styles,
// frames, forms to other sites, and scripts made from text are forbidden.
const pagesPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; " +
	"frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// servePages serves the dashboard: the page at /, and its scripts and styles under /dashboard/.
func servePages(b Broker, mux *http.ServeMux) {
	pages, err := fs.Sub(files, "dashboard")
	if err != nil {
		panic(err) // a bug: the files are embedded in the program
	}
	tag := etag(pages)
	serve := func(file http.HandlerFunc) http.Handler {
		return authenticate(b, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if b.Dashboard() == "no" {
				writeText(w, http.StatusNotFound, "there is no dashboard: it is off by configuration")
				return
			}
			h := w.Header()
			h.Set("Content-Security-Policy", pagesPolicy)
			h.Set("Referrer-Policy", "no-referrer")
			h.Set("Cache-Control", "no-cache") // the browser must ask whether the file has changed
			h.Set("ETag", tag)
			file(w, r)
		}))
	}
	mux.Handle("GET /{$}", serve(servePage))
	mux.Handle("GET /dashboard/{file}", serve(func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, pages, r.PathValue("file")) }))
}

//go:embed dashboard/page.html
var pageHTML []byte

// servePage serves the only HTML file. Its links are relative, and the scripts find the API from their own URL. That works under any path
// that ends with a slash. If a proxy names its path, the links begin with that, so the slash may be missing.
func servePage(w http.ResponseWriter, r *http.Request) {
	html := pageHTML
	if prefix := forwardedPrefix(r); prefix != "" {
		html = bytes.ReplaceAll(pageHTML, []byte(`="dashboard/`), []byte(`="`+prefix+"/dashboard/"))
	}
	w.Header().Add("Vary", prefixHeader)
	http.ServeContent(w, r, "page.html", time.Time{}, bytes.NewReader(html))
}

const prefixHeader = "X-Forwarded-Prefix"

// plainPath matches a path that names no other host, and needs no escapes in HTML.
var plainPath = regexp.MustCompile(`^(/[\w.~%:@+=-]+)+$`)

// forwardedPrefix returns the path under which a proxy serves this node, without a slash at its end, or "".
func forwardedPrefix(r *http.Request) string {
	return plainPath.FindString(strings.TrimSuffix(r.Header.Get(prefixHeader), "/"))
}

// etag returns a value that changes when any of the pages changes.
func etag(pages fs.FS) string {
	names, err := fs.Glob(pages, "*")
	sum := sha256.New()
	for _, name := range names {
		b, wrong := fs.ReadFile(pages, name)
		err = errors.Join(err, wrong)
		sum.Write([]byte(name))
		sum.Write(b)
	}
	if err != nil {
		panic(err) // a bug: the files are embedded in the program
	}
	return `"` + hex.EncodeToString(sum.Sum(nil)[:12]) + `"`
}
