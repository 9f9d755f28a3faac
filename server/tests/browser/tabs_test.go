//go:build integration

package browser

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A browser has six connections to a node. Any number of tabs need only one, whether they are hidden or have their own windows.
func TestMoreTabsThanConnections(t *testing.T) {
	t.Parallel()
	const connections = 6
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	b := open(t, c, "", false)
	b.eval("window.tabs = []")
	const lastHasLoaded = "tabs.at(-1).document.querySelector('.overview')?.hidden === false"
	for range connections {
		b.eval("tabs.push(open(location.href)), open('about:blank'), true") // the blank tab hides it while it loads
		b.until(lastHasLoaded)
	}
	b.eval("tabs = []")
	for range connections + 1 {
		b.eval("tabs.push(open(location.href, '', 'width=300,height=200'))")
		b.until(lastHasLoaded)
	}
	c.Job("invoices", "x")
	b.until("tabs.every((w) => w.document.body.textContent.includes('invoices'))")

	// The last window has the stream. When it closes, another takes over.
	b.eval("tabs.pop().close(), true")
	c.Job("receipts", "x")
	b.until("tabs.every((w) => w.document.body.textContent.includes('receipts'))")
	b.eval("tabs[0].location.hash = '#/search'")
	b.until("tabs[0].document.querySelectorAll('#jobs tbody tr').length === 2")
}
