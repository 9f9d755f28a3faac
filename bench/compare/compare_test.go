package compare

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// A program that does not start is an error, and leaves no files.
func TestStartFails(t *testing.T) {
	t.Parallel()
	systems, err := ParseSystems("disqo=/bin/false")
	require.NoError(t, err)
	dir := t.TempDir()
	b, err := systems[0].start(t.Context(), dir, "", 1)
	require.Error(t, err)
	require.Nil(t, b)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestParseSystems(t *testing.T) {
	t.Parallel()
	own := os.Args[0]
	all, err := ParseSystems("disqo=" + own + ",old:disqo=" + own + ",far:list@10.0.0.1:6379")
	require.NoError(t, err)
	require.Equal(t, []string{"disqo", "old", "far"}, []string{all[0].Name, all[1].Name, all[2].Name})
	require.Equal(t, "list", all[2].kind.protocol)
	for want, text := range map[string]string{
		"no kind of broker": "kafka", "two systems": "disqo=" + own + ",disqo=" + own, "say where it is": "disqo=/no/such/file", "missing port": "list@here",
	} {
		_, err := ParseSystems(text)
		require.ErrorContains(t, err, want)
	}
}

func TestOptions(t *testing.T) {
	t.Parallel()
	all, err := ParseSystems("disqo=" + os.Args[0] + ",beanstalkd@127.0.0.1:1")
	require.NoError(t, err)
	for want, o := range map[string]Options{
		"no system": {}, "Runs is -1": {Systems: all, Runs: -1}, "no policy": {Systems: all, Policy: "soon"}, "no part": {Systems: all, Parts: []string{"x"}},
		"has no clusters": {Systems: all, Nodes: 3}, "Steps is 5": {Systems: all, Steps: []int{5, 5}}, "Nodes is 8": {Systems: all[:1], Nodes: 8}, "Sizes is 0": {Systems: all, Sizes: []int{128, 0}}, "Depths is -1": {Systems: all, Depths: []int{-1}},
	} {
		_, err := Run(t.Context(), o)
		require.ErrorContains(t, err, want)
	}
}

func TestFigures(t *testing.T) {
	t.Parallel()
	f := newFigures([]float64{3, 1, 2, 4})
	require.Equal(t, 2.5, f.Median)
	require.InDelta(t, 120, f.spread(), 1e-9)
	require.Equal(t, []float64{2, 2}, ratio(newFigures([]float64{4, 8}), newFigures([]float64{2, 4})).All)
	require.Zero(t, newFigures(nil).spread())
}
