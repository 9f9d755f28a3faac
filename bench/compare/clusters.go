package compare

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/disqo/disqo/server/tests/process"
)

// cluster says how the nodes of a system find each other.
type cluster struct {
	configure func(b *broker)                            // before they start
	await     func(b *broker, ctx context.Context) error // afterwards
}

var (
	byMeeting  = cluster{func(*broker) {}, (*broker).meet}
	byReplicas = cluster{(*broker).nameThePrimary, (*broker).awaitReplicas}
	byRoutes   = cluster{(*broker).nameRoutes, func(*broker, context.Context) error { return nil }} // the load waits for JetStream
)

// meet connects the nodes to one cluster.
func (b *broker) meet(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, meetTimeout)
	defer cancel()
	for _, addr := range b.addrs[1:] {
		_, port, _ := net.SplitHostPort(addr)
		if _, err := process.Ask(ctx, b.addrs[0], "CLUSTER", "MEET", host, port); err != nil {
			return err
		}
	}
	var missing error
	err := poll(ctx, func() (bool, error) {
		missing = process.CheckReadyAt(ctx, b.addrs...)
		return missing == nil, nil
	})
	if err != nil && missing != nil {
		err = fmt.Errorf("compare: %s: %w, after %s", b.s.Name, missing, meetTimeout)
	}
	if err == nil && b.s.kind.at != allNodes {
		err = b.aim(ctx)
	}
	return err
}

// aim chooses the leader or a follower for the load, as soon as all nodes agree on the leader.
func (b *broker) aim(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, meetTimeout)
	defer cancel()
	err := poll(ctx, func() (bool, error) {
		leaders := map[string]bool{}
		for _, addr := range b.addrs {
			id, err := process.Ask(ctx, addr, "CLUSTER", "MYID")
			if err != nil {
				return false, err
			}
			text, err := process.Ask(ctx, addr, "CLUSTER", "INFO")
			if err != nil {
				return false, err
			}
			leader := process.Field(text, "cluster_leader")
			leaders[leader] = true
			if (leader == id) == (b.s.kind.at == theLeader) {
				b.loaded = []string{addr}
			}
		}
		return len(leaders) == 1 && !leaders[""], nil
	})
	if err != nil {
		return fmt.Errorf("compare: %s: the nodes name no common leader: %w", b.s.Name, err)
	}
	return nil
}

// nameThePrimary makes the first node of Redis the primary, which gets all the load. It does not wait for its replicas.
func (b *broker) nameThePrimary() {
	_, port, _ := net.SplitHostPort(b.addrs[0])
	b.loaded = b.addrs[:1]
	b.progs[0].Args = append(b.progs[0].Args, "--repl-diskless-sync-delay", "0")
	for i := 1; i < len(b.progs); i++ {
		b.progs[i].Args = append(b.progs[i].Args, "--replicaof", host, port)
	}
}

func (b *broker) awaitReplicas(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, meetTimeout)
	defer cancel()
	err := poll(ctx, func() (bool, error) {
		text, err := process.Ask(ctx, b.addrs[0], "INFO", "replication")
		return strings.Count(text, "state=online") == len(b.addrs)-1, err
	})
	if err != nil {
		return fmt.Errorf("compare: %s: the replicas are not online: %w", b.s.Name, err)
	}
	return nil
}

// nameRoutes gives each node of NATS a port for the others.
func (b *broker) nameRoutes() {
	var routes []string
	for range b.progs {
		routes = append(routes, "nats://"+net.JoinHostPort(host, strconv.Itoa(process.FreePort())))
	}
	for i := range b.progs {
		b.progs[i].Args = append(b.progs[i].Args, "--cluster_name", queue, "--cluster", routes[i], "--routes", strings.Join(routes, ","))
	}
}
