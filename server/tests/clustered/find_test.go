package clustered

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
	"github.com/disqo/disqo/store/unit"
)

// withEmptyNode adds a node that holds none of the jobs so far, and returns a client of it.
func (s *testCluster) withEmptyNode() *servertest.Client {
	s.t.Helper()
	nodes := append(s.nodes, servertest.Start(s.t))
	servertest.Join(s.t, nodes...)
	*s = *connect(s.t, nodes)
	return s.c[len(nodes)-1]
}

// whole returns the reply to a command for which all nodes must answer.
func whole(t testing.TB, c *servertest.Client, args ...string) any {
	t.Helper()
	raw := c.Do(args...)
	require.False(t, strings.Contains(raw, "no answer from"), "%.500s", raw)
	return servertest.Decode(t, raw)
}

// scanAll returns the elements of all pages of a scan. command has words with spaces between them.
func scanAll(t testing.TB, c *servertest.Client, command string, more ...string) (all []any) {
	t.Helper()
	for cursor := "0"; ; {
		reply := whole(t, c, slices.Concat(strings.Fields(command), more, []string{cursor})...)
		page, ok := reply.([]any)
		require.True(t, ok, "%s: %v", command, reply)
		cursor = page[0].(string)
		all = append(all, page[1].([]any)...)
		if cursor == "0" {
			return all
		}
	}
}

// fieldsOf returns the fields of a job in a reply.
func fieldsOf(job any) map[string]any {
	m := map[string]any{}
	for pair := range slices.Chunk(job.([]any), 2) {
		m[pair[0].(string)] = pair[1]
	}
	return m
}

// addMany adds n jobs whose bodies are "job" and a number.
func addMany(t testing.TB, c *servertest.Client, queue string, n int, options ...string) (ids []string) {
	t.Helper()
	bodies := make([]string, n)
	for i := range bodies {
		bodies[i] = "job " + strconv.Itoa(i)
	}
	for _, reply := range servertest.Each(c, bodies, func(body string) []string { return append([]string{"ADDJOB", queue, body, "0"}, options...) }) {
		ids = append(ids, servertest.JobID(t, reply))
	}
	return ids
}

// oneInEachState adds jobs to the queue mail at a node, and returns them by a description.
func oneInEachState(t testing.TB, c *servertest.Client) map[string]string {
	t.Helper()
	jobs := map[string]string{}
	add := func(name string, options ...string) string {
		jobs[name] = c.Job("mail", `{"to":"`+name+`"}`, append(options, "SYNC", "3")...)
		return jobs[name]
	}
	add("active", "RETRY", "600")
	require.Equal(t, jobs["active"], c.GetOne("mail").ID)
	add("backing off", "BACKOFF", "600", "600")
	require.Equal(t, ":1\r\n", c.Do("NACK", c.GetOne("mail").ID, "REASON", "busy"))
	require.Equal(t, ":1\r\n", c.Do("BURY", add("dead"), "REASON", "bounced"))
	add("delayed", "DELAY", "600")
	add("queued", "UNIQUE", "customer-7")
	return jobs
}

func TestClusterShowsEachJobOnceInItsState(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		jobs := oneInEachState(t, s.c[0])
		s.withEmptyNode()
		states := map[string]string{"active": "active", "backing off": "delayed", "dead": "dead", "delayed": "delayed", "queued": "queued"}
		for _, c := range s.c {
			for options, names := range map[string]string{
				"": "active,backing off,dead,delayed,queued", "COUNT 1": "active,backing off,dead,delayed,queued", "QUEUE other": "",
				"STATE active": "active", "STATE delayed QUEUE mail": "backing off,delayed", "STATE dead STATE queued BUSYLOOP": "dead,queued",
				`MATCH *"de[a-l]*`: "dead,delayed", "MATCH *de* STATE dead": "dead", "MATCH dead": "",
				"UNIQUE customer-7": "queued", "UNIQUE customer-7 QUEUE mail": "queued", "UNIQUE customer": "",
				"REASON bounced": "dead", "REASON busy": "backing off", "REASON busy STATE dead": "",
			} {
				var want []string
				for name := range strings.FieldsFuncSeq(names, func(r rune) bool { return r == ',' }) {
					want = append(want, jobs[name])
				}
				require.ElementsMatch(t, want, scanAll(t, c, "JSCAN CLUSTER "+options), options)
			}
			for name, id := range jobs {
				listed := scanAll(t, c, "JSCAN CLUSTER REPLY full MATCH", "*"+name+"*")
				require.Len(t, listed, 1)
				for _, job := range []map[string]any{fieldsOf(listed[0]), fieldsOf(whole(t, c, "SHOW", id, "FULL", "CLUSTER"))} {
					require.Equal(t, []any{id, states[name], `{"to":"` + name + `"}`}, []any{job["id"], job["state"], job["body"]})
					require.True(t, job["node"] == s.ids[0] || name == "dead" && job["node"] != s.ids[3], "%v", job)
				}
				require.Len(t, whole(t, c, "SHOW", id, "CLUSTER"), 30)
			}
			require.Equal(t, []any{"bounced", int64(1)}, scanAll(t, c, "JSCAN CLUSTER REPLY reasons"))
		}
		require.Empty(t, scanAll(t, s.c[3], "JSCAN LOCAL"))
		require.ElementsMatch(t, []string{jobs["active"], jobs["backing off"], jobs["delayed"]}, scanAll(t, s.c[0], "JSCAN LOCAL STATE active"))
		require.ElementsMatch(t, []string{jobs["backing off"], jobs["delayed"]}, scanAll(t, s.c[0], "JSCAN LOCAL STATE delayed"))
	})
}

func TestChangeJobsAtNodeWithoutCopy(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		jobs := oneInEachState(t, s.c[0])
		c := s.withEmptyNode()
		show := func(name string) map[string]any { return fieldsOf(whole(t, c, "SHOW", jobs[name], "CLUSTER", "FULL")) }

		require.Equal(t, ":2\r\n", c.Do("ENQUEUE", jobs["delayed"], jobs["backing off"], jobs["queued"], jobs["dead"], "CLUSTER"))
		require.Equal(t, ":3\r\n", s.c[0].Do("QLEN", "mail"), "the node that had them has queued them")
		require.Equal(t, ":1\r\n", c.Do("KICKJOB", jobs["dead"], jobs["dead"], jobs["queued"], "CLUSTER"))
		require.Equal(t, "queued", show("dead")["state"])
		require.Equal(t, ":1\r\n", c.Do("PROMOTE", jobs["queued"], "PRIORITY", "7", "CLUSTER"))
		require.Equal(t, int64(7), show("queued")["priority"])
		require.Equal(t, ":1\r\n", c.Do("BURY", jobs["queued"], "REASON", "cluster", "CLUSTER"))
		require.Equal(t, []any{"dead", "cluster"}, []any{show("queued")["state"], show("queued")["reason"]})
		require.Equal(t, ":1\r\n", c.Do("BURY", jobs["active"], "REASON", "CLUSTER"))
		require.Equal(t, "CLUSTER", show("active")["reason"])

		all := []string{"DELJOB", jobs["active"], jobs["backing off"], jobs["dead"], jobs["delayed"], jobs["queued"], "CLUSTER"}
		require.Equal(t, ":5\r\n", c.Do(all...))
		require.Empty(t, scanAll(t, c, "JSCAN CLUSTER"))
		s.waitEmpty()
		require.Equal(t, ":0\r\n", c.Do(all...))
		require.Nil(t, whole(t, c, "SHOW", jobs["queued"], "CLUSTER"))
		require.NotEqual(t, jobs["queued"], c.Job("mail", "again", "UNIQUE", "customer-7"))
	})
}

func TestKickInCluster(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		var bounced []string
		for i, c := range s.c {
			ids := addMany(t, c, "mail", 500, "REPLICATE", strconv.Itoa(1+i))
			require.Equal(t, ":400\r\n", c.Do(slices.Concat([]string{"BURY"}, ids[:400], []string{"REASON", "bounced"})...))
			require.Equal(t, ":100\r\n", c.Do(append([]string{"BURY"}, ids[400:]...)...))
			bounced = append(bounced, ids[:400]...)
		}
		c := s.withEmptyNode()
		reasons := map[any]int64{}
		for pair := range slices.Chunk(scanAll(t, c, "JSCAN CLUSTER QUEUE mail REPLY reasons COUNT 700"), 2) {
			reasons[pair[0]] += pair[1].(int64)
		}
		require.Equal(t, map[any]int64{"bounced": 1200, "": 300}, reasons)

		require.Equal(t, ":0\r\n", c.Do("KICK", "mail", "REASON", "bounced", "LOCAL"))
		require.Equal(t, ":1100\r\n", c.Do("KICK", "mail", "COUNT", "1100", "REASON", "bounced", "CLUSTER"))
		require.ElementsMatch(t, bounced[1100:], scanAll(t, c, "JSCAN CLUSTER STATE dead REASON bounced"), "the newest are left")
		require.Equal(t, ":400\r\n", c.Do("KICK", "mail", "CLUSTER"))
		require.Equal(t, ":0\r\n", c.Do("KICK", "mail", "CLUSTER"))
		queued := int64(0)
		for _, c := range s.c {
			queued += servertest.Decode(t, c.Do("QLEN", "mail", "LOCAL")).(int64)
		}
		require.EqualValues(t, 1500, queued)
	})
}

func TestPeekAndScanQueuesInCluster(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		var want, names []any
		for i := range 6 {
			c := s.c[i%3]
			if len(want) > 0 { // nodes order jobs by the millisecond
				created := fieldsOf(whole(t, c, "SHOW", want[i-1].([]any)[1].(string), "CLUSTER"))["ctime"].(int64)
				s.eventually("a later time", func() bool { return s.nodes[i%3].Broker.Node.Clock.Now() > unit.Millis(created/1e6+1) })
			}
			want = append(want, []any{"mail", c.Job("mail", strconv.Itoa(i)), strconv.Itoa(i)})
		}
		want = slices.Insert(want, 0, any([]any{"mail", s.c[1].Job("mail", "urgent", "PRIORITY", "1"), "urgent"}))
		for i := range 60 {
			names = append(names, fmt.Sprint("q", i))
			s.c[i%3].Job(fmt.Sprint("q", i), "x", "REPLICATE", "1", "DELAY", strconv.Itoa(i%2*600))
		}
		c := s.withEmptyNode()
		require.Equal(t, want, whole(t, c, "QPEEK", "mail", "100", "CLUSTER"))
		require.Equal(t, want[:3], whole(t, c, "QPEEK", "mail", "3", "CLUSTER"))
		require.Equal(t, []any{want[6], want[5]}, whole(t, c, "QPEEK", "mail", "-2", "CLUSTER"))
		require.Empty(t, whole(t, c, "QPEEK", "mail", "0", "CLUSTER"))

		require.ElementsMatch(t, append(names, "mail"), scanAll(t, c, "QSCAN CLUSTER COUNT 7"))
		require.Equal(t, []any{"mail"}, scanAll(t, c, "QSCAN CLUSTER MINLEN 7 MAXLEN 7"))
		require.ElementsMatch(t, names, scanAll(t, c, "QSCAN CLUSTER MAXLEN 6 BUSYLOOP"))
	})
}

// A cursor stays valid at other nodes, while jobs move, and when nodes join and leave.
func TestScanWhileTheClusterChanges(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		want := slices.Concat(addMany(t, s.c[0], "mail", 300, "REPLICATE", "2", "RETRY", "600"), addMany(t, s.c[1], "sms", 300, "REPLICATE", "2"))
		var got []any
		for page, cursor := 0, "0"; page == 0 || cursor != "0"; page++ {
			switch page {
			case 3:
				s.withEmptyNode()
			case 6:
				s.nodes[1].Stop(t)
				s.c = slices.Delete(s.c, 1, 2)
			}
			c := s.c[page%len(s.c)]
			c.Do("GETJOB", "NOHANG", "COUNT", "20", "FROM", "mail") // it asks the others for jobs
			reply := servertest.Decode(t, c.Do("JSCAN", cursor, "COUNT", "40", "REPLY", "all", "CLUSTER")).([]any)
			cursor = reply[0].(string)
			for _, job := range reply[1].([]any) {
				got = append(got, fieldsOf(job)["id"])
			}
		}
		require.ElementsMatch(t, want, got)
	})
}

func TestResultsSayWhichNodeDidNotAnswer(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		jobs := oneInEachState(t, s.c[0])
		only := s.c[0].Job("mail", "one copy", "REPLICATE", "1")
		s.eventually("the others know what happened", func() bool {
			return s.countStates(jobs["dead"], "dead") == 3 && s.copies(jobs["queued"]) == 3 && s.copies(jobs["delayed"]) == 3
		})
		s.isolate(0)
		c := s.c[1]
		silent := "no answer from " + s.ids[0]
		do := func(args ...string) any { return servertest.Decode(t, c.Do(args...)) }

		require.Equal(t, []any{"0", []any{jobs["dead"]}, "incomplete: " + silent}, do("JSCAN", "STATE", "dead", "CLUSTER", "BUSYLOOP"))
		require.Equal(t, []any{"0", []any{"mail"}, "incomplete: " + silent}, do("QSCAN", "CLUSTER", "BUSYLOOP"))
		require.Equal(t, []any{"incomplete: " + silent}, do("QPEEK", "sms", "1", "CLUSTER"))
		for _, name := range []string{"delayed", "queued"} {
			job := do("SHOW", jobs[name], "CLUSTER").([]any)
			require.Equal(t, []any{name, "incomplete: " + silent}, []any{fieldsOf(job[:30])["state"], job[30]})
		}
		require.EqualValues(t, "INCOMPLETE the nodes that answered do not know the job; "+silent, do("SHOW", only, "CLUSTER"))
		require.EqualValues(t, "INCOMPLETE 1 jobs are known to be kicked; "+silent, do("KICK", "mail", "CLUSTER"))
		require.EqualValues(t, "INCOMPLETE 1 of 2 jobs are known to be changed; "+silent, do("DELJOB", only, jobs["queued"], "CLUSTER"))
		require.EqualValues(t, 1, do("DELJOB", jobs["delayed"], "CLUSTER"), "a holder could do it")

		s.reconnect(0)
		s.waitGone(jobs["queued"])
		s.waitGone(jobs["delayed"])
	})
}

func TestClusterFormsKeepRightsAndDatabases(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 1)
		mail := s.c[0].Job("mail", "a")
		billing := s.c[0].Job("billing", "a")
		other := s.c[0].Job("db2:mail", "a")
		c := s.withEmptyNode()
		require.Equal(t, "+OK\r\n", c.Do("ACL", "SETUSER", "mailer", "on", ">pw", "+@all", "~mail", "~db2:*"))
		require.Equal(t, "+OK\r\n", c.Do("AUTH", "mailer", "pw"))
		require.ElementsMatch(t, []string{mail, other}, scanAll(t, c, "JSCAN CLUSTER MATCH a"))
		require.ElementsMatch(t, []string{"mail", "db2:mail"}, scanAll(t, c, "QSCAN CLUSTER"))
		for _, name := range []string{"SHOW", "DELJOB", "ENQUEUE", "KICKJOB", "BURY", "PROMOTE"} {
			require.Equal(t, "-NOPERM User mailer has no permissions to access the queue of job '"+billing+"'\r\n", c.Do(name, billing, "CLUSTER"))
		}
		require.Regexp(t, "^-NOPERM", c.Do("DELJOB", mail, billing, "CLUSTER"))
		require.Equal(t, "queued", s.state(0, mail), "nothing was deleted")

		c.Do("SELECT", "2")
		c.Do("HELLO", "3")
		require.Equal(t, []any{"mail"}, scanAll(t, c, "QSCAN CLUSTER"))
		require.Equal(t, []any{other}, scanAll(t, c, "JSCAN CLUSTER QUEUE mail"))
		require.Equal(t, []any{[]any{"mail", other, "a"}}, whole(t, c, "QPEEK", "mail", "5", "CLUSTER"))
		require.Contains(t, c.Do("SHOW", other, "FULL", "CLUSTER"), "reason\r\n_\r\n")
		require.Equal(t, ":1\r\n", c.Do("BURY", other, "CLUSTER"))
		require.Equal(t, ":1\r\n", c.Do("KICK", "mail", "CLUSTER"))
	})
}

func TestClusterFormsWithListsAndMulti(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		for i, c := range s.c {
			list := "list" + strconv.Itoa(i)
			require.Equal(t, ":3\r\n", c.Do("RPUSH", list, "a", "b", "c"))
			jobs := whole(t, c, "QPEEK", list, "5", "CLUSTER").([]any)
			require.Len(t, jobs, 3)
			require.Len(t, scanAll(t, c, "JSCAN CLUSTER STATE queued QUEUE "+list), 3)
			require.Equal(t, ":1\r\n", c.Do("DELJOB", jobs[0].([]any)[1].(string), "CLUSTER"))
			require.Equal(t, ":1\r\n", c.Do("BURY", jobs[1].([]any)[1].(string), "CLUSTER"))
			require.Equal(t, []any{"c"}, servertest.Decode(t, c.Do("LRANGE", list, "0", "-1")))
			require.Equal(t, ":1\r\n", c.Do("KICK", list, "CLUSTER"))
			require.Equal(t, []any{"b", "c"}, servertest.Decode(t, c.Do("LRANGE", list, "0", "-1")))

			exec := func(commands ...string) []any {
				c.Do("MULTI")
				for _, command := range commands {
					require.Equal(t, "+QUEUED\r\n", c.Do(strings.Fields(command)...))
				}
				return servertest.Decode(t, c.Do("EXEC")).([]any)
			}
			peek := "QPEEK " + list + " 5 CLUSTER"
			require.Equal(t, []any{jobs[1:], "PONG"}, exec(peek, "PING"))
			require.Equal(t, []any{int64(2), jobs[1:]}, exec("LLEN "+list, peek))
			require.Regexp(t, "^ERR CLUSTER cannot be used between the list commands", string(exec("LLEN "+list, peek, "LLEN "+list)[1].(servertest.Failure)))
		}
	})
}
