package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
)

// completionScript returns the script of a shell.
func completionScript(t *testing.T, shell string) string {
	t.Helper()
	code, out, errOut := call("completion", shell)
	require.Equal(t, 0, code)
	require.Empty(t, errOut)
	for _, d := range config.Directives() {
		require.Contains(t, out, d.Name)
	}
	return out
}

func TestCompletionInOtherShells(t *testing.T) {
	t.Parallel()
	for shell, lines := range map[string][]string{
		"zsh": {"#compdef disqo\n", "\n\t--appendfsync) compadd auto always everysec no ;;\n", "'--once:", "'--dry-run:", `start with '\''&'\''`},
		"fish": {"\ncomplete -c disqo -n __fish_use_subcommand -a top -d '", "from top' -s n -r -d '", "from top' -l once -d '", "from import-disque' -l cacert -r -d '",
			" -l appendfsync -x -a 'auto always everysec no' -d '", " -l port -r -d '", `start with \'&\'`},
	} {
		script := completionScript(t, shell)
		for _, l := range lines {
			require.Contains(t, script, l)
		}
	}
}

func TestCompletionOfAnUnknownShell(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{nil, {"tcsh"}, {"bash", "zsh"}} {
		code, out, errOut := call(append([]string{"completion"}, args...)...)
		require.Equal(t, 1, code)
		require.Empty(t, out)
		require.Equal(t, "disqo: completion takes the name of a shell: bash, zsh, fish\n", errOut)
	}
}
