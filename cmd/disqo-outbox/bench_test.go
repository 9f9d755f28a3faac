//go:build integration

package main

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// BenchmarkDrain compares how fast the relay drains a backlog with how fast 16 connections insert single rows. It also reports the
// relay's memory, and the time from a commit to a waiting worker on the idle system afterwards.
func BenchmarkDrain(b *testing.B) {
	program := buildRelay(b)
	for name, start := range servers {
		s := start(b)
		for _, rows := range []int{100_000, 1_000_000} {
			b.Run(fmt.Sprintf("%s/%d", name, rows), func(b *testing.B) {
				inserts := insertRate(s.newDatabase(b))
				d := s.newDatabase(b)
				broker := servertest.Exec(b)
				c := broker.Dial(b)
				d.fill("q", rows)
				began := time.Now()
				p := spawnRelay(b, program, d.address(), "--to", broker.Addr)
				var memory int64
				servertest.Until(b, "the backlog is drained", 10*testTimeout, func() bool {
					memory = max(memory, p.Resident())
					return c.Do("QLEN", "q") == fmt.Sprintf(":%d\r\n", rows)
				})
				drained := float64(rows) / time.Since(began).Seconds()
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(drained, "drained/s")
				b.ReportMetric(inserts, "inserted/s")
				b.ReportMetric(drained/inserts, "ratio")
				b.ReportMetric(float64(memory)/(1<<20), "MiB")
				b.ReportMetric(float64(latency(d, c).Milliseconds()), "ms-latency-p90")
			})
		}
	}
}

// BenchmarkFullGroup reports how long a row takes behind those of a group at its quota, and how long one of another queue takes meanwhile.
func BenchmarkFullGroup(b *testing.B) {
	program := buildRelay(b)
	for name, start := range servers {
		s := start(b)
		for _, rows := range []int{10_000, 1_000_000} {
			b.Run(fmt.Sprintf("%s/%d", name, rows), func(b *testing.B) {
				d := s.newDatabase(b)
				broker := servertest.Exec(b)
				c := broker.Dial(b)
				c.Do("QSET", exports, "GROUPMAXJOBS", "10")
				d.fillGroup("ann", rows)
				p := spawnRelay(b, program, d.address(), "--to", broker.Addr)
				var slowest time.Duration
				for n := range 4 {
					d.do(insertInGroup, exports, "", "bob", nil)
					committed := time.Now()
					servertest.Until(b, "the row is sent", testTimeout, func() bool { return c.Do("QLEN", exports) == fmt.Sprintf(":%d\r\n", 11+n) })
					slowest = max(slowest, time.Since(committed))
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(slowest.Seconds(), "s-behind-max")
				b.ReportMetric(float64(latency(d, c).Milliseconds()), "ms-latency-p90")
				b.ReportMetric(float64(p.Resident())/(1<<20), "MiB")
			})
		}
	}
}

func insertRate(d *database) float64 {
	const connections, rows = 16, 1500
	var inserting sync.WaitGroup
	began := time.Now()
	for range connections {
		inserting.Go(func() {
			for range rows {
				_, err := d.Exec(d.sql(insertRow), "q", "1000000")
				assert.NoError(d.t, err)
			}
		})
	}
	inserting.Wait()
	return connections * rows / time.Since(began).Seconds()
}

func latency(d *database, c *servertest.Client) time.Duration {
	times := make([]time.Duration, 40)
	tick := time.NewTicker(137 * time.Millisecond) // out of step with the relay
	defer tick.Stop()
	for i := range times {
		<-tick.C
		d.do(insertRow, "idle", "")
		committed := time.Now()
		require.Len(d.t, servertest.DecodeJobs(d.t, c.Do("GETJOB", "FROM", "idle")), 1)
		times[i] = time.Since(committed)
	}
	slices.Sort(times)
	return times[len(times)*9/10]
}
