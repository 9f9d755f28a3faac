//go:build integration

package beanstalk

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestPortIsOffByDefault(t *testing.T) {
	t.Parallel()
	require.Nil(t, servertest.Start(t).Broker.BeanstalkAddr())
}

func TestRightsOfTheUser(t *testing.T) {
	aloneAndForwarded(t, func(t *testing.T, a, _ *servertest.Server) {
		c := connect(t, a)
		c.is(plainPut, "INTERNAL_ERROR")
		c.is(poll, "INTERNAL_ERROR")
		job := c.only("mail").insert(plainPut)
		c.is("reserve", reserved(job))
		c.is("pause-tube mail 1", "INTERNAL_ERROR")
		c.is("delete "+job, "DELETED")
	}, strings.Fields("--beanstalk-user mailer --user mailer on >secret ~mail +@produce +@consume")...)
}

func TestLimitedWorkerNeedNotIgnoreDefault(t *testing.T) {
	aloneAndForwarded(t, func(t *testing.T, a, _ *servertest.Server) {
		a.Dial(t).Job("default", "forbidden")
		job := connect(t, a).only("mail").insert(plainPut)
		c := connect(t, a)
		c.is("watch mail", "WATCHING 2")
		c.is("reserve", reserved(job))
		c.is(poll, "TIMED_OUT")
		c.is("watch pay", "WATCHING 3")
		c.is(poll, "INTERNAL_ERROR")
	}, strings.Fields("--beanstalk-user mailer --user mailer on >secret ~mail +@produce +@consume")...)
}

func TestJobsOfOtherUsersAreHidden(t *testing.T) {
	t.Parallel()
	s := start(t, "--appendonly", "yes", "--aof-segment-size", "1mb")
	job := connect(t, s).only("pay").insert(put(0, hour, hour, "x"))
	s.Stop(t)
	s = start(t, append(strings.Fields("--beanstalk-user mailer --user mailer on >secret ~mail +@all --appendonly yes --aof-segment-size 1mb --dir"), s.Config.Get().Dir)...)
	c := connect(t, s)
	for _, verb := range []string{"peek ", "stats-job ", "reserve-job ", "kick-job ", "delete "} {
		c.is(verb+job, "NOT_FOUND")
	}
	c.is("stats-tube pay", "NOT_FOUND")
	c.is("pause-tube pay 1", "NOT_FOUND")
	c.is("list-tubes", "OK 4\r\n---\n")
	c.only("pay").is("peek-delayed", "INTERNAL_ERROR")
	c.is("kick 1", "INTERNAL_ERROR")
	require.Equal(t, "1", s.Dial(t).Info("jobs", "registered_jobs"))
}

func TestLocalClientNeedsNoPassword(t *testing.T) {
	t.Parallel()
	connect(t, start(t, "--requirepass", "secret")).insert(plainPut)
}

func TestUserThatIsOff(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, withPort("--beanstalk-user", "mailer", "--user", "mailer", "off")...)
	connect(t, s).ends("INTERNAL_ERROR\r\n")
	require.Contains(t, s.Log.String(), "set beanstalk-user")
}

func TestWebFormAddsNoJob(t *testing.T) {
	t.Parallel()
	s := start(t)
	c := connect(t, s)
	c.send("POST / HTTP/1.1", "Host: localhost", "", plainPut)
	c.ends("UNKNOWN_COMMAND\r\n")
	connect(t, s).is(poll, "TIMED_OUT")
}
