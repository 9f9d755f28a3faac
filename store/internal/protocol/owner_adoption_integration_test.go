//go:build integration

package protocol_test

import (
	"testing"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/storetest"
)

func TestAdoptedJobHasOneOwnerAndKeepsItsTime(t *testing.T) {
	t.Parallel()
	sequels := map[string]func(m *storetest.Mesh, adopter int){
		"nothing":           func(*storetest.Mesh, int) {},
		"adopter dies":      func(m *storetest.Mesh, adopter int) { m.Kill(adopter) },
		"owner returns":     func(m *storetest.Mesh, _ int) { m.Connect(0) },
		"owner restarts":    func(m *storetest.Mesh, _ int) { m.RestartAll(m.SaveLogs(), 0); m.Connect(0) },
		"all restart":       func(m *storetest.Mesh, _ int) { m.RestartAll(m.SaveLogs(), 0, 1, 2); m.Connect(0, 1, 2) },
		"two adopters meet": func(m *storetest.Mesh, adopter int) { m.Kill(adopter); m.Run(500); m.Connect(adopter) },
	}
	for _, state := range []jobstate.State{jobstate.Delayed, jobstate.Leased, jobstate.BackingOff} {
		for name, sequel := range sequels {
			t.Run(state.String()+"/"+name, func(t *testing.T) {
				m, id := jobInState(t, state)
				due := m.Now + 59_700
				m.Kill(0)
				m.Run(500)
				sequel(m, m.RequireOneOwner(t, id, state))
				m.Run(2000)
				m.RequireOneOwner(t, id, state)
				m.RequireNotQueued(id, due-m.Now)
				m.Run(6000)
				m.RequireOneOwner(t, id, jobstate.Queued)
			})
		}
	}
}
