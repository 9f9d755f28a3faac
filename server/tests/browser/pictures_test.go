//go:build integration

package browser

import (
	"flag"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

var pictures = flag.String("pictures", "", "TestShopPictures: save the screenshots in this directory")

const (
	// lead is how long the shop works before the screenshots. Its payment gateway has then been down for the second time, for half a minute.
	lead = 5*time.Minute + 35*time.Second
	// shopTimeout is how long the shop may take to show something. It repeats its work, so a slow machine misses nothing.
	shopTimeout = 5 * time.Minute
)

// startShop runs docs/examples/shop, and returns a client of its broker.
func startShop(t *testing.T) (*servertest.Process, *servertest.Client) {
	t.Helper()
	dir := t.TempDir()
	program := filepath.Join(dir, "shop")
	servertest.Build(t, "../../..", program, "-trimpath", "./docs/examples/shop") // a picture shows the paths in a stack trace
	shop := servertest.Spawn(t, process.Program{Path: program, Start: func(cmd *exec.Cmd) error {
		cmd.Env = append(os.Environ(), "TMPDIR="+dir)
		return cmd.Start()
	}})
	broker := regexp.MustCompile(`Broker: +(\S+)\n`)
	servertest.Until(t, "the shop prints its address", shopTimeout, func() bool { return broker.MatchString(shop.Log()) })
	return shop, servertest.Dial(t, broker.FindStringSubmatch(shop.Log())[1])
}

// awaitJob waits for a job in a queue and a state. It returns the lowest ID, so that repeated calls agree.
func awaitJob(t *testing.T, c *servertest.Client, queue, state string) string {
	t.Helper()
	var ids []string
	servertest.Until(t, queue+" has a job that is "+state, shopTimeout, func() bool {
		ids = jobsIn(t, c, queue, state)
		return len(ids) > 0
	})
	return slices.Min(ids)
}

// The example shop fills each view that the manual shows. With -pictures the test also saves these views.
func TestShopPictures(t *testing.T) {
	t.Parallel()
	shop, c := startShop(t)
	light := open(t, c, "", false)
	dark := open(t, c, "", true)
	light.allow("404") // a job may end before the page has read it
	dark.allow("404")
	overview := "reminders"
	if *pictures != "" {
		overview = "failing for"
		select {
		case <-shop.Exited():
			t.Fatal("the shop has ended")
		case <-time.After(time.Until(shop.Started.Add(lead))):
		}
	}

	fixed := func(hash string) func() string { return func() string { return hash } }
	// job chooses anew at each call, because the job that it chose before may have ended.
	job := func(queue, state string) func() string {
		return func() string { return jobView(awaitJob(t, c, queue, state)) }
	}
	receipt := c.Do("SHOW", awaitJob(t, c, "mail", "dead"))
	customer := regexp.MustCompile(`\w+@example\.com`).FindString(receipt)
	const full, low = 860, 400 // heights of the window
	views := []struct {
		name   string
		tab    *tab
		height int64
		hash   func() string
		sees   string
	}{
		{"overview-desktop", light, full, fixed("#/"), overview},
		{"overview-phone", light, 844, fixed("#/"), overview},
		{"retrying-desktop", light, full, fixed("#/queue/payments/retrying"), "fulfil_order"},
		{"queue-dark", dark, full, fixed("#/queue/mail/dead"), "details vary"},
		{"workers-dark", dark, low, fixed("#/workers"), "sales_report"},
		{"progress-desktop", light, full, job("reports", "active"), "of 30 ("},
		{"search-desktop", light, full, fixed("#/search/" + url.PathEscape(customer)), "send_receipt"},
		{"job-desktop", light, full, job("payments", "finished"), "paid-order"},
		{"failure-desktop", light, full, job("photos", "dead"), "main.resize"},
		{"schedules-desktop", light, low, fixed("#/schedules"), "nightly-sales"},
		{"steps-desktop", light, full, job("payments", "scheduled"), "Sleeps until"},
	}
	var names []string
	for _, v := range views {
		b := v.tab
		if strings.HasSuffix(v.name, "-phone") {
			b.resize(390, v.height, true)
		} else {
			b.resize(1280, v.height, false)
		}
		servertest.Until(t, v.name+" shows "+v.sees, shopTimeout, func() bool {
			b.visit(v.hash())
			text := b.eval("document.body.innerText").(string)
			return strings.Contains(text, v.sees) && !strings.Contains(text, "Loading")
		})
		names = append(names, v.name+".png")
		if *pictures != "" {
			b.screenshot(filepath.Join(*pictures, v.name+".png"))
		}
	}

	saved, err := filepath.Glob("../../../docs/dashboard/*")
	require.NoError(t, err)
	page, err := os.ReadFile("../../../docs/operate/dashboard.md")
	require.NoError(t, err)
	for i, path := range saved {
		saved[i] = filepath.Base(path)
		require.Contains(t, string(page), "../dashboard/"+saved[i], "the manual does not show this picture")
	}
	require.ElementsMatch(t, names, saved, "make pictures takes exactly the pictures in docs/dashboard")
}
