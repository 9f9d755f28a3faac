package redis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnEmptyPatternSelectsAllKeys(t *testing.T) {
	var o Options
	o.SetPatterns([]string{""})
	require.Equal(t, "*", o.glob())
}

func TestTheLastPatternCounts(t *testing.T) {
	var o Options
	o.SetPatterns([]string{"*", "mail"})
	require.Equal(t, "mail", o.glob())
}
