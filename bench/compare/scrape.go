package compare

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/disqo/disqo/server/tests/process"
)

// scrapeEvery is the time between two requests for metrics. Prometheus usually waits ten times as long.
const scrapeEvery = time.Second

// scrape requests the metrics of each node, first once to check that it works, and then regularly until kill.
func (b *broker) scrape(ctx context.Context) error {
	var urls []string
	for _, addr := range b.addrs {
		text, err := process.Ask(ctx, addr, "INFO", "server")
		if err != nil {
			return err
		}
		url := "http://" + net.JoinHostPort(host, process.Field(text, "http_port")) + "/metrics"
		if err := take(ctx, url); err != nil {
			return err
		}
		urls = append(urls, url)
	}
	own, stop := context.WithCancel(context.Background())
	b.stopScraping = stop
	b.scraping.Go(func() {
		ticker := time.NewTicker(scrapeEvery)
		defer ticker.Stop()
		for {
			select {
			case <-own.Done():
				return
			case <-ticker.C:
			}
			for _, url := range urls {
				_ = take(own, url) // after an error, try again next time
			}
		}
	})
	return nil
}

func take(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*scrapeEvery)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return fmt.Errorf("compare: %w", err)
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return fmt.Errorf("compare: %w", err)
	}
	defer func() { _ = res.Body.Close() }()
	if _, err := io.Copy(io.Discard, res.Body); err != nil {
		return fmt.Errorf("compare: %w", err)
	}
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("compare: %s answers %s", url, res.Status)
	}
	return nil
}
