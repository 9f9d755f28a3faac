package process

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFailedStartShowsTheLog(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	_, err = Start(t.Context(), Program{Path: self, Args: []string{"-nonsense"}})
	require.ErrorIs(t, err, errEnded)
	require.ErrorContains(t, err, "flag provided but not defined: -nonsense")
}

func TestAddressNeedsAWholeLine(t *testing.T) {
	t.Parallel()
	for _, line := range []string{`addresses=[127.0.0.1:7711] pid=1`, `addresses="[127.0.0.1:7711 /a/socket]" pid=1`} {
		l := newLog(false)
		fmt.Fprint(l, line)
		require.Empty(t, l.address())
		fmt.Fprintln(l)
		require.Equal(t, "127.0.0.1:7711", l.address())
	}
}

func TestLongLog(t *testing.T) {
	t.Parallel()
	text := strings.Repeat("x", 3*logTail) + "end"
	for whole, want := range map[bool]string{true: text, false: text[len(text)-logTail:]} {
		l := newLog(whole)
		fmt.Fprint(l, text)
		require.Equal(t, want, l.String())
	}
}

func TestField(t *testing.T) {
	t.Parallel()
	require.Equal(t, "12", Field("# Jobs\r\nregistered_jobs:12\r\n", "registered_jobs"))
	require.Empty(t, Field("registered_jobs_2:12", "registered_jobs"))
}
