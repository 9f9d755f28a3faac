package torture

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
)

// replaceDirectives returns further arguments for nodes that are replaced. Lost copies must be made again long before
// the next node is removed. A broker without this directive never does that, so it loses jobs.
func replaceDirectives(ctx context.Context, path string, every time.Duration) []string {
	const lostAfter = "replace-lost-after"
	if help, err := exec.CommandContext(ctx, path, "--help").Output(); err != nil || !strings.Contains(string(help), lostAfter) {
		return nil
	}
	return []string{"--" + lostAfter, fmt.Sprint(max(1, int(every.Seconds()/6)))}
}

// remove ends node i with SIGKILL and deletes its files. The others still know it. The next node in its place will have
// another port.
func (ns *nodes) remove(ctx context.Context, i int) error {
	id, err := ns.ask(ctx, i, "CLUSTER", "MYID")
	if err != nil {
		return fmt.Errorf("bench: the id of node %d: %w", i+1, err)
	}
	ns.lost = append(ns.lost, id)
	ns.kill(i)
	ns.all[i].port.Store(ns.net.port())
	return os.RemoveAll(ns.all[i].dir)
}

// forget tells all nodes that the lost ones will not come back. Until then they keep acknowledgements for them.
func (ns *nodes) forget(ctx context.Context) error {
	for _, id := range ns.lost {
		for i := range ns.all {
			if _, err := ns.ask(ctx, i, "CLUSTER", "FORGET", id); err != nil && !respconn.IsErrorReply(err) { // a new node may not know it
				return fmt.Errorf("bench: CLUSTER FORGET at node %d: %w", i+1, err)
			}
		}
	}
	ns.lost = nil
	return nil
}
