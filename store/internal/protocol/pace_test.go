package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/pace"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

func TestUpdatesOfABacklogThatDiesArePaced(t *testing.T) {
	t.Parallel()
	const jobs = pace.Burst + 1000
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	a.SetRules(&model.Rules{KeepsExpired: true})
	for range jobs {
		sp := m.Spec("q", "", 2, 1, 300)
		sp.TTL = 1
		_, err := a.S.Add(m.Now, sp, &model.Effects{})
		require.NoError(t, err)
	}
	updatesAfter := func(ms unit.Millis) (n int) {
		for more := true; more; {
			var fx model.Effects
			more = a.S.Tick(m.Now+ms, jobs, &fx)
			for _, mail := range fx.Outbox.Mail {
				if mail.Kind == wire.KindUpdate {
					n++
				}
			}
		}
		return n
	}
	require.Zero(t, updatesAfter(1000))
	require.Equal(t, pace.Burst, updatesAfter(6000))
	require.Equal(t, jobs-pace.Burst, updatesAfter(6100))
}
