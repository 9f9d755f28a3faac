package main

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// jetStream has a stream for each queue, in files, with three replicas and the retention of a work queue. Its workers share a durable
// pull consumer. As usual with NATS, they do not wait for the reply to an acknowledgement.
type jetStream struct{}

const (
	consumerName = "workers"
	natsTimeout  = 30 * time.Second
)

func (jetStream) program() string { return *natsServer }

func (jetStream) args(c *cluster, n node) []string {
	var routes []string
	for _, other := range c.nodes {
		routes = append(routes, "nats://"+address(other.routePort))
	}
	return []string{
		"--addr", host, "--port", strconv.Itoa(n.port), "--name", n.container, "--http_port", strconv.Itoa(n.monitor), "--jetstream", "--store_dir", dataDir,
		"--cluster_name", "bench", "--cluster", "nats://" + address(n.routePort), "--routes", strings.Join(routes, ","),
	}
}

func (jetStream) ready(ctx context.Context, c *cluster) error {
	for _, addr := range c.addrs() {
		js, err := dialNATS(addr)
		if err != nil {
			return err
		}
		asking, cancel := context.WithTimeout(ctx, time.Second) // it does not answer while it has no leader
		_, err = js.AccountInfo(asking)
		cancel()
		js.Conn().Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// sent counts only the payload of each message, as NATS does.
func (jetStream) sent(ctx context.Context, n node) (messages, bytes float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, natsTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address(n.monitor)+"/routez", nil)
	if err != nil {
		return 0, 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, 0, err
	}
	defer response.Body.Close()
	var status struct {
		Routes []struct {
			Messages float64 `json:"out_msgs"`
			Bytes    float64 `json:"out_bytes"`
		}
	}
	err = json.NewDecoder(response.Body).Decode(&status)
	for _, route := range status.Routes {
		messages += route.Messages
		bytes += route.Bytes
	}
	return messages, bytes, err
}

func (jetStream) prepare(ctx context.Context, c *cluster, _ setup, queue string) error {
	js, err := dialNATS(c.addrs()[0])
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	stream, err := js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: queue, Retention: jetstream.WorkQueuePolicy, Replicas: 3})
	if err == nil {
		_, err = stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: consumerName, MaxAckPending: unfinished})
	}
	return err
}

func (jetStream) connect(_ context.Context, _ setup, addrs []string) (connection, error) {
	js, err := dialNATS(addrs[0])
	return natsClient{js}, err
}

func dialNATS(addr string) (jetstream.JetStream, error) {
	c, err := nats.Connect("nats://"+addr, nats.Timeout(natsTimeout))
	if err != nil {
		return nil, err
	}
	return jetstream.New(c, jetstream.WithDefaultTimeout(natsTimeout))
}

type natsClient struct{ js jetstream.JetStream }

func (c natsClient) add(ctx context.Context, queue string, _ int64) error {
	_, err := c.js.Publish(ctx, queue, body)
	return err
}

// work fetches as many messages ahead as Disqo's worker has handlers.
func (c natsClient) work(ctx context.Context, queue string, handlers int, handle func()) error {
	consumer, err := c.js.Consumer(ctx, queue, consumerName)
	if err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	consuming, err := consumer.Consume(func(m jetstream.Msg) {
		handle()
		if err := m.Ack(); err != nil {
			fail(err)
		}
	}, jetstream.PullMaxMessages(handlers))
	if err != nil {
		return err
	}
	defer consuming.Stop()
	<-ctx.Done()
	return context.Cause(ctx)
}

func (c natsClient) close() { c.js.Conn().Close() }
