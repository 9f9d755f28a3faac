package server_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
	"github.com/disqo/disqo/store/unit"
)

func TestOldAOFFollowsThePresentConfiguration(t *testing.T) {
	options := []string{"--appendonly", "yes", "--dir", t.TempDir()}
	old := servertest.StartManual(t, append(options, "--queue", "mail", "TTL", "60")...) // this directive would hide the new one
	c := old.Dial(t)
	id := c.Job("mail", "kept")
	runEach(t, c, "ADDJOB other lost 0", "RPUSH list a b", "EXPIRE list 60")
	old.Stop(t)

	log := &servertest.Log{}
	later := time.Now().Add(48 * time.Hour).UnixMilli()
	c = servertest.StartWith(t, func(o *server.Options) {
		o.Log = slog.New(slog.NewTextHandler(log, nil))
		began := time.Now()
		o.Clock.Now = func() unit.Millis { return unit.Millis(later + time.Since(began).Milliseconds()) }
	}, append(options, "--default-onexpire", "drop", "--queue", "m*", "ONEXPIRE", "dead")...).Dial(t)
	servertest.Until(t, "the job is dead", time.Minute, func() bool { return strings.Contains(c.Do("SHOW", id), "\r\ndead\r\n") })
	require.Regexp(t, `WARN.*jobs have expired.*disqo import.* jobs=1\n`, log.String())
	require.Regexp(t, `WARN.*lists have expired.*disqo import.* jobs=2\n`, log.String())
}

func TestOldAOFWarnsOfARememberedPurge(t *testing.T) {
	dir := t.TempDir()
	first := servertest.Start(t, "--appendonly", "yes", "--dir", dir)
	runEach(t, first.Dial(t), "ADDJOB mail a 0", "ADDJOB mail b 0", "ADDJOB other c 0", "BACKUP monday", "QPURGE mail bcast")

	restored := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(restored, "appendonlydir"), os.DirFS(filepath.Join(dir, "monday"))))
	second := servertest.Start(t, "--appendonly", "yes", "--dir", restored)
	servertest.Join(t, first, second)
	servertest.Until(t, "the node warns", time.Minute, func() bool { return second.Log.Has("to undo the purge") })
	require.Regexp(t, `WARN.*disqo import.* jobs=2 example_queue=mail`, second.Log.String())
}
