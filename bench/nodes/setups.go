package main

import (
	"hash/fnv"
	"slices"
	"time"
)

const (
	services   = 18 // each has a client that produces, and one that works
	bodySize   = 512
	unfinished = 2000 // the producers of a queue wait while it has so many jobs
	configured = 3    // addresses that the production guide gives to a client

	slowJob     = 30 * time.Millisecond
	slowBacklog = 450
)

// setup is a row of the report.
type setup struct {
	name    string
	system  system
	queues  int
	place   placement
	spread  bool // the clients have the option Spread
	keys    bool // each job has a UNIQUE key
	limited bool // the queues have a limit, so the leader serves them
	slow    bool // instead of the services, there is one producer, and each node has a worker with one slow handler
}

var setups = []setup{
	{name: "18 queues, spread", system: disqo{}, queues: services, place: sameList, spread: true},
	{name: "18 queues, a node for each queue", system: disqo{}, queues: services, place: byQueue},
	{name: "18 queues, services placed by hand", system: disqo{}, queues: services, place: inTurn},
	{name: "18 queues, all at the first address", system: disqo{}, queues: services, place: sameList},
	{name: "one queue, spread", system: disqo{}, queues: 1, place: sameList, spread: true},
	{name: "one queue, a node for each queue", system: disqo{}, queues: 1, place: byQueue},
	{name: "one queue, services placed by hand", system: disqo{}, queues: 1, place: inTurn},
	{name: "18 queues with keys, spread", system: disqo{}, queues: services, place: sameList, spread: true, keys: true},
	{name: "18 queues with limits, spread", system: disqo{}, queues: services, place: sameList, spread: true, limited: true},
	{name: "one producer, a slow worker at each node", system: disqo{}, queues: 1, place: inTurn, slow: true},
	{name: "18 queues, spread, without the majority rule", system: disqo{withoutRule: true}, queues: services, place: sameList, spread: true},
	{name: "18 queues, services placed by hand, without the majority rule", system: disqo{withoutRule: true}, queues: services, place: inTurn},
	{name: "NATS, 18 streams", system: jetStream{}, queues: services, place: inTurn},
	{name: "NATS, one stream", system: jetStream{}, queues: 1, place: inTurn},
}

// placement returns the addresses that the clients of a service get.
type placement func(addrs []string, service int, queue string) []string

func sameList(addrs []string, _ int, _ string) []string { return addrs[:configured] }

func inTurn(addrs []string, service int, _ string) []string {
	first := service % len(addrs)
	return slices.Concat(addrs[first:], addrs[:first])
}

// byQueue imitates clients that choose the node by a hash of the queue's name. It is the alternative to the option Spread.
func byQueue(addrs []string, _ int, queue string) []string {
	h := fnv.New64a()
	h.Write([]byte(queue + addrs[0])) // the address makes it differ between clusters
	return inTurn(addrs, int(h.Sum64()>>33), queue)
}
