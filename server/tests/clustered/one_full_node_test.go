package clustered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// recovery is the time in which a cluster must get over one full node.
const recovery = 5 * time.Second

// crowded is a cluster of which one node can be made full.
type crowded struct {
	*testCluster
	disks []*memfs.FS
}

func startCrowded(t *testing.T, n int, directives ...string) crowded {
	t.Helper()
	var s crowded
	var nodes []*servertest.Server
	for range n {
		disk := memfs.New()
		s.disks = append(s.disks, disk)
		nodes = append(nodes, servertest.StartWith(t, func(o *server.Options) { o.LogFS = disk },
			append([]string{"--appendonly", "yes", "--aof-segment-size", "1mb"}, directives...)...))
	}
	servertest.Join(t, nodes...)
	s.testCluster = connect(t, nodes)
	s.c[0].Await("OK", "CLUSTER CANSTOP")
	s.c[0].Expect("OK OK", "QSET limited ACTIVE 10", "QSET ordered ORDERED")
	return s
}

var largeBody = strings.Repeat("x", 20_000)

// addBacklog adds jobs that only one node holds, and returns their number.
func (s crowded) addBacklog(node, jobs int) int {
	for range jobs {
		s.c[node].Job("backlog", largeBody, "REPLICATE", "1")
	}
	return jobs
}

// These methods make a node full, and return the size of its backlog.

func (s crowded) fillDisk(node int) (backlog int) {
	s.disks[node].SetCapacity(s.disks[node].Used())
	s.eventually("the disk is full", func() bool {
		if s.c[node].Do("ADDJOB", "backlog", largeBody, "0", "REPLICATE", "1")[0] == '+' {
			backlog++
		}
		return s.nodes[node].Broker.Node.Shards.DiskIsFull()
	})
	return backlog
}

func (s crowded) exceedMemory(node int) (backlog int) {
	backlog = s.addBacklog(node, 60)
	s.c[node].ConfigSet("maxmemory", "1mb")
	return backlog
}

func (s crowded) fillMemory(node int) (backlog int) {
	backlog = s.addBacklog(node, 60)
	s.c[node].ConfigSet("maxmemory", fmt.Sprint(s.c[node].InfoNumber("used_memory")*100/80))
	return backlog
}

// runTask lets a job pass through a queue, as a task with steps does.
func runTask(t *testing.T, producer, worker *servertest.Client, queue string, options ...string) {
	t.Helper()
	id := producer.Job(queue, largeBody, options...)
	require.Equal(t, id, worker.GetOne(queue).ID)
	require.Equal(t, ":1\r\n", worker.Do("NACK", id, "FREE", "BODY", largeBody+largeBody), queue)
	require.Contains(t, worker.Do("GETJOB", "NOHANG", "FROM", "other", queue), largeBody+largeBody, queue)
	worker.Expect("1", "ACKJOB "+id)
}

// One full node does no more harm than a dead one, and even its own clients go on.
func TestOneFullNodeRefusesNothing(t *testing.T) {
	t.Parallel()
	shortages := map[string]func(crowded, int) int{"disk": crowded.fillDisk, "above maxmemory": crowded.exceedMemory, "memory": crowded.fillMemory}
	setups := []struct {
		nodes    int
		majority string
		leads    bool
	}{{3, "no", true}, {3, "no", false}, {3, "yes", true}, {2, "no", true}}
	for name, fill := range shortages {
		for _, setup := range setups {
			servertest.RunVirtual(t, fmt.Sprintf("%s %+v", name, setup), func(t *testing.T) {
				s := startCrowded(t, setup.nodes, "--cluster-require-majority", setup.majority)
				full := s.leader()
				if !setup.leads {
					full = (full + 1) % setup.nodes
				}
				healthy := s.c[(full+1)%setup.nodes]
				healthy.Expect("1", "RPUSH list first")
				backlog := fill(s, full)
				time.Sleep(recovery)
				require.NotEqual(t, full, s.leader())
				require.NotEqual(t, "none", s.c[full].Info("memory", "refusal_cause"), "the operator still hears of it")

				for i, c := range s.c {
					for _, queue := range []string{"plain", "limited", "ordered"} {
						runTask(t, c, c, queue)
						runTask(t, c, healthy, queue, "UNIQUE", fmt.Sprint("key", i))
					}
					require.Equal(t, fmt.Sprintf(":%d\r\n", i+2), c.Do("RPUSH", "list", largeBody))
				}
				s.c[full].Expect("first", "LPOP list")

				for range backlog {
					s.c[full].Expect("1", "ACKJOB "+s.c[full].GetOne("backlog").ID)
				}
				s.c[full].GetNone("backlog")
			})
		}
	}
}

// A node with less memory refuses its largest queue long before it is full. The other nodes take that queue.
func TestSmallNodeDoesNotLimitALargeQueue(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{2, 3} {
		for _, command := range []string{"ADDJOB plain %s 0", "ADDJOB limited %s 0", "RPUSH list %s"} {
			servertest.RunVirtual(t, fmt.Sprint(nodes, " ", command), func(t *testing.T) {
				s := startCrowded(t, nodes)
				s.c[s.leader()].ConfigSet("maxmemory", "1mb")
				words := strings.Fields(fmt.Sprintf(command, largeBody))
				for range 60 {
					s.c[0].Do(words...)
				}
				time.Sleep(recovery)
				for i := range 100 {
					reply := s.c[i%nodes].Do(words...)
					require.NotEqual(t, byte('-'), reply[0], reply)
				}
			})
		}
	}
}

// A new leader would have no more room, and fetching the list would fill further nodes.
func TestLeaderStaysIfItsListFitsNowhere(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := startCrowded(t, 5, "--maxmemory", "2mb")
		leader := s.leader()
		s.eventually("the list is refused", func() bool { return strings.HasPrefix(s.c[leader].Do("RPUSH", "list", largeBody), "-OOM") })
		time.Sleep(time.Minute)
		require.Equal(t, leader, s.leader())
	})
}

func TestFullNodeKeepsItsLocalPause(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := startCrowded(t, 3)
		leader := s.leader()
		full := (leader + 1) % 3
		s.c[full].Expect("all", "PAUSE plain all LOCAL")
		s.exceedMemory(full)
		time.Sleep(recovery)
		s.c[leader].Job("plain", "x")
		require.Regexp(t, "^-", s.c[full].Do("ADDJOB", "plain", "x", "0"))
		require.Equal(t, "*-1\r\n", s.c[full].Do("GETJOB", "TIMEOUT", "1000", "FROM", "plain"))
		s.c[full].Expect("none", "PAUSE plain none LOCAL")
		s.c[full].Job("plain", "x")
		s.c[full].GetOne("plain")
	})
}

func TestTwoFullDisksRefuseJobs(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := startCrowded(t, 3)
		leader := s.leader()
		for _, node := range []int{(leader + 1) % 3, (leader + 2) % 3} {
			s.fillDisk(node)
		}
		time.Sleep(recovery)
		for _, c := range s.c {
			require.Contains(t, c.Do("ADDJOB", "plain", "x", "0"), "-MISCONF the disks of the nodes that would hold the copies are full")
		}
	})
}

func TestNodeGetsItsCopiesWhenItsDiskHasSpaceAgain(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := startCrowded(t, 3)
		s.fillDisk(0)
		time.Sleep(recovery)
		id := s.c[0].Job("plain", "x")
		require.Equal(t, 2, s.copies(id))
		s.disks[0].SetCapacity(1 << 30)
		servertest.Until(t, "the job has three copies", 2*recovery, func() bool { return s.copies(id) == 3 })
		addsHere := func() bool { return s.state(0, s.c[0].Job("plain", "x", "REPLICATE", "1")) == "queued" }
		require.False(t, addsHere(), "the disk may be full again in a moment")
		time.Sleep(recovery)
		require.True(t, addsHere())
	})
}

// Another program takes all space that the AOF frees. When the node cannot write any more, it leaves its jobs to the others.
func TestNodeWithoutReserveStepsAside(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := startCrowded(t, 3, "--http-port", "any")
		const jobs = 100
		for range jobs {
			s.c[0].Job("plain", largeBody)
		}
		s.fillDisk(0)
		s.disks[0].SetCapacity(1)
		for range jobs {
			s.c[1].Do("ACKJOB", s.c[1].GetOne("plain").ID)
		}
		s.c[0].AwaitSick("disk-full", "the space that it had reserved is used up")
		runTask(t, s.c[1], s.c[2], "limited", "UNIQUE", "key")

		s.disks[0].SetCapacity(1 << 30)
		s.c[0].AwaitHealth("ok")
		runTask(t, s.c[0], s.c[0], "plain")
	})
}

func TestSchedulesRunBesideAFullDisk(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := startCrowded(t, 3)
		const schedules, runs = 12, 3
		for i := range schedules {
			require.Equal(t, "+OK\r\n", s.c[1].Do("SCHEDULE", fmt.Sprint("tick", i), "* * * * *", "ticks", "x", "0"))
		}
		s.fillDisk(0)
		time.Sleep(recovery)
		s.c[1].Do("QPURGE", "ticks", "CLUSTER")
		time.Sleep(runs * time.Minute)
		s.c[1].Expect(fmt.Sprint(schedules*runs), "QLEN ticks CLUSTER")
	})
}
