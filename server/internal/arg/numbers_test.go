package arg

import (
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseInt(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{"": 0, "+5": 5, "-5": -5, "007": 7, "9223372036854775807": math.MaxInt64} {
		n, ok := ParseInt([]byte(text))
		require.True(t, ok, text)
		require.Equal(t, want, n)
	}
	// Disque accepts a number that is followed by a NUL byte. Disqo does not.
	for _, text := range []string{" 5", "5 ", "5x", "0x5", "1_0", "9223372036854775808", "10\x00abc", "1.5", "-", "+"} {
		_, ok := ParseInt([]byte(text))
		require.False(t, ok, "%q", text)
	}
}

func TestWholeFloats(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"0", "-0", "007", "-12", "+3", "9007199254740993", "999999999999999999", "9999999999999999999", "", "-", "--1", "1-"} {
		want, err := strconv.ParseFloat(text, 64)
		got, inRange, ok := Float([]byte(text))
		require.Equal(t, []any{math.Float64bits(want), err == nil, err == nil}, []any{math.Float64bits(got), inRange, ok}, text)
	}
}
