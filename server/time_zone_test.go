package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarningOfTimeZoneThatMeantUTC(t *testing.T) {
	t.Parallel()
	for tz, want := range map[string]int{
		"JST-9": 1, `"Asia/Tokyo"`: 1,
		"": 0, "UTC0": 0, `"UTC"`: 0, "Asia/Tokyo": 0, ":Asia/Tokyo": 0, ":/etc/localtime": 0,
		"Asia/Tokio": 0, "UTC+3": 0, // these have other warnings
	} {
		require.Equal(t, want, strings.Count(changedZoneWarning(tz), "set TZ=UTC"), tz)
	}
}
