//go:build integration

package queueing_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/queueing"
)

func TestOlderJobsWaitForRoomInTheLink(t *testing.T) {
	t.Parallel()
	c := backlogs(t, 3)
	c.Nodes[1].Waiting = queueing.EarlierOutbox
	require.Equal(t, 10, consume(c, fetchOne))
	c.Nodes[1].Waiting = 0
	require.Zero(t, consume(c, fetchOne))
}
