package client

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

const listTimeout = time.Second

// member is a node that HELLO lists.
type member struct {
	addr, id string
	leaving  bool // or failed
}

const priorityLeaving = "100"

// parseHello reads the reply to HELLO: 1, the ID of the answering node, then the ID, host, port and priority of each node.
func parseHello(reply []any) (self string, members []member) {
	if len(reply) < 2 {
		return "", nil
	}
	self, _ = reply[1].(string)
	for _, row := range reply[2:] {
		if f, ok := row.([]any); ok && len(f) >= 3 {
			id, _ := f[0].(string)
			host, _ := f[1].(string)
			port, _ := f[2].(string)
			if id != "" && host != "" && port != "" {
				members = append(members, member{net.JoinHostPort(host, port), id, len(f) > 3 && f[3] == priorityLeaving})
			}
		}
	}
	return self, members
}

// discover replaces the discovered nodes with those that n lists.
func (l *nodes) discover(ctx context.Context, n *node) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), listTimeout)
	defer cancel()
	n.inUse.RLock()
	reply, err := n.redis.do(ctx, "HELLO").Slice()
	n.inUse.RUnlock()
	if err != nil {
		return // it is asked again later
	}
	self, members := parseHello(reply)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open.Err() != nil {
		return
	}
	l.list = slices.DeleteFunc(l.list, func(old *node) bool {
		listed := slices.ContainsFunc(members, func(m member) bool { return m.addr == old.addr && m.id == old.id })
		// A node lists itself by its local address, which can differ from the one that works for this client.
		stays := old.configured() || listed || old.id == self && old.state != avoided
		if !stays {
			_ = old.close()
		}
		return !stays
	})
	for _, m := range members {
		l.add(m.addr, m.id)
	}
	l.relist(self, members)
}

// checkIdentity returns an error unless the expected node answers on a new connection. Behind a tunnel or a port mapping, a
// discovered address can lead to an unrelated broker.
func (n *node) checkIdentity(ctx context.Context, conn *redis.Conn) error {
	if n.configured() {
		return nil
	}
	reply, err := conn.Do(ctx, "HELLO").Slice()
	if err != nil {
		return err
	}
	if id, _ := parseHello(reply); id != n.id {
		return fmt.Errorf("node %q answers instead of %q; set NoDiscovery if the nodes' own addresses cannot be reached", id, n.id)
	}
	return nil
}
