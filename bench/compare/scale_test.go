package compare

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/command/catalog"
)

func TestScaleTimesEachCommand(t *testing.T) {
	t.Parallel()
	untimed := map[string]string{
		"shutdown": "ends the node", "quit": "ends the connection", "monitor": "takes over the connection",
		"flushall": "deletes all jobs", "backup": "writes all jobs", "bgrewriteaof": "writes all jobs",
		"loadjob": "takes a record of Disque's AOF", "sentinel": "has its own port", "readonly": "is always refused",
		"export": "Transfer times it", "import": "Transfer times it", "qfilledby": "is sent once for each imported list",
	}
	timed := map[string]bool{}
	for _, p := range probes {
		for command := range strings.SplitSeq(p.timed, "; ") {
			name, _, _ := strings.Cut(command, " ")
			timed[strings.ToLower(name)] = true
		}
	}
	for _, c := range catalog.Commands {
		require.NotEqual(t, timed[c.Name], untimed[c.Name] != "", "%s needs either a probe in scale_probes.go or a reason to have none", c.Name)
	}
}

func TestScaleNamesWhatGrowsTooFast(t *testing.T) {
	t.Parallel()
	s := &Scaling{Name: "CLIENT LIST", Small: time.Millisecond, probe: probe{examines: []Dimension{Clients}}}
	s.judge(Jobs, 2*time.Millisecond)
	s.judge(Clients, 12*time.Millisecond)
	require.NoError(t, ScaleReport{s}.Err())
	s.judge(Queues, 5*time.Millisecond)
	s.judge(Clients, 100*time.Millisecond)
	require.ErrorContains(t, ScaleReport{s}.Err(), "with queues, clients: CLIENT LIST")
}

func TestScaleOptions(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]ScaleOptions{
		"nodes is 0": {}, "queues is 0": {Nodes: 1}, "no row matches": {Only: "nothing"}, "missing closing": {Only: "("},
	} {
		_, err := Scale(t.Context(), o)
		require.ErrorContains(t, err, want)
	}
}
