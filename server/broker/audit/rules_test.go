package audit

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyBulkDeletionsOfElementsAreLogged(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		command, reply string
		logged         bool
	}{
		{"expireat q 1700000000", ":1", true},
		{"expireat q 1700000000000", ":1", false},
		{"pexpireat q 1700000000000", ":1", true},
		{"pexpireat q 1700000000000", ":0", false},
		{"lrem q 0 x", ":1", false},
		{"lrem q 0 x", ":2", true},
		{"rename q other", "+OK", true},
	} {
		args := bytes.Fields([]byte(row.command))
		rule := RuleFor(string(args[0]))
		require.Equal(t, row.logged, rule.Covers(args) && !rule.Skips([]byte(row.reply+"\r\n")), row)
	}
}
