//go:build integration

package files

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestDeadJobsKeepTheTimeThatTheyHadLeft(t *testing.T) {
	source := servertest.StartManual(t)
	from := source.Dial(t)
	run(t, from, "QSET q TTL 259200", "QSET other ONEXPIRE drop")
	kept := []string{from.Job("q", "x"), from.Job("q", "x", "UNIQUE", "k")}
	dropped := from.Job("other", "x", "TTL", "259200")
	run(t, from, "BURY "+kept[0], "BURY "+kept[1], "BURY "+dropped)
	source.Advance(2 * day)
	advance, c := restoreLater(t, source, 30*day)
	exists := func(id string) bool { return strings.Contains(c.Do("SHOW", id, "FULL"), id) }

	advance(5*day - time.Hour)
	servertest.Until(t, "the TTL ends", time.Minute, func() bool { return !exists(dropped) && c.Job("q", "x", "UNIQUE", "k") != kept[1] })
	require.True(t, exists(kept[0]))
	require.True(t, exists(kept[1]))
	advance(2 * time.Hour)
	servertest.Until(t, "the seven days end", time.Minute, func() bool { return !exists(kept[0]) && !exists(kept[1]) })
}
