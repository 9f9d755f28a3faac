//go:build integration

package clustered

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestHungDisk(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		policy string
		hangs  memfs.Kind
	}{{"always", memfs.Sync}, {"auto", memfs.Sync}, {"everysec", memfs.Sync}, {"everysec", memfs.Write}, {"no", memfs.Write}} {
		servertest.RunVirtual(t, c.policy+" "+c.hangs.String(), func(t *testing.T) {
			directives := []string{"--http-port", "any", "--cluster-node-timeout", "3000", "--appendonly", "yes", "--appendfsync", c.policy, "--aof-segment-size", "1mb"}
			disk := memfs.New()
			thaw := make(chan struct{})
			nodes := []*servertest.Server{
				servertest.Start(t, directives...), servertest.Start(t, directives...),
				servertest.StartWith(t, func(o *server.Options) { o.LogFS = disk }, directives...),
			}
			heal := sync.OnceFunc(func() { close(thaw) })
			t.Cleanup(heal)
			servertest.Join(t, nodes...)
			s := connect(t, nodes)
			worker := nodes[2].Dial(t)
			producer := nodes[2].Dial(t)
			worker.Send(string(servertest.Command("GETJOB", "FROM", "empty")))
			s.addBacklog()
			var hung atomic.Bool
			disk.OnOp(func(op memfs.Op) error {
				if op.Kind == c.hangs {
					hung.Store(true)
					<-thaw
				}
				return nil
			})
			s.c[0].Do("SCHEDULE", "s", "@every 1s", "ticks", "b", "0")
			s.eventually("the disk hangs", hung.Load)

			if answersWait := c.policy == "always" || c.hangs == memfs.Write; answersWait {
				producer.Send(string(servertest.Command("ADDJOB", "q", "b", "0", "REPLICATE", "1")))
				require.Regexp(t, "^503 .*this node cannot work", strings.ToLower(s.c[2].Web("POST", "/v1/queues/q/jobs?replicate=1")))
				producer.ClosedOrRefused("-MISCONF ") // if the hung write leaves no space for the record, the command does not begin
			}
			s.c[2].AwaitSick("disk-hangs", "does not respond")
			require.Contains(t, worker.Raw(), servertest.CannotWork)
			s.requireOthersGoOn()
			heal()
			s.requireRecovery()
		})
	}
}
