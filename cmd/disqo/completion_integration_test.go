//go:build integration

package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestCompletionInBash(t *testing.T) {
	t.Parallel()
	servertest.Need(t, "bash")
	// This script does what bash does when the user presses Tab after the last word. The `complete` command tells it
	// the name of the completion function.
	const tab = `
eval "$1"
shift
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
[[ $(complete -p disqo) == *" -F _disqo disqo" ]] && _disqo
printf '%s\n' "${COMPREPLY[@]}"`
	script := completionScript(t, "bash")
	var options []string
	for _, d := range config.Directives() {
		options = append(options, "--"+d.Name)
	}
	options = append(options, "--help", "--version", "--healthcheck", "--readycheck", "--stopcheck", "--stopwait", "--prestop", "--configcheck")
	for line, want := range map[string][]string{
		"disqo t":                                {"top"},
		"disqo --he":                             {"--help", "--healthcheck"},
		"disqo disqo.conf --port 1 --he":         {"--help", "--healthcheck"},
		"disqo help imp":                         {"import", "import-disque"},
		"disqo help appendf":                     {"appendfilename", "appendfsync"},
		"disqo help top ":                        {""},
		"disqo --append":                         {"--appendfilename", "--appendfsync", "--appendonly"},
		"disqo --appendfsync ":                   {"auto", "always", "everysec", "no"},
		"disqo --appendfsync e":                  {"everysec"},
		"disqo disqo.conf --dashboard ":          {"yes", "ro", "no"},
		"disqo --healthcheck --port 1 --loglev":  {"--loglevel"},
		"disqo --healthcheck --port 1 ":          options,
		"disqo disqo.conf ":                      options,
		"disqo ":                                 append(options, "top", "completion", "export", "import", "import-disque", "help", "version"),
		"disqo disq":                             {""}, // the shell completes a file name
		"disqo version --p":                      {""},
		"disqo completion ":                      {"bash", "zsh", "fish"},
		"disqo completion bash ":                 {""},
		"disqo top --":                           {"--cacert", "--cert", "--from-env", "--insecure", "--interval", "--key", "--node", "--once", "--password", "--sni", "--tls", "--user"},
		"disqo top 127.0.0.1:7711 --once --in":   {"--insecure", "--interval"},
		"disqo top --tls --cacert ":              {""}, // the shell completes a file name
		"disqo import --t":                       {"--tls", "--to"},
		"disqo import-disque --c":                {"--cacert", "--cert"},
		"disqo import-disque --tls --re":         {"--replicate", "--resume", "--rewritten"},
		"disqo import-disque --dry-run ":         {""}, // the shell completes a file name
		"disqo --syslog-facility local7 --hz":    {"--hz"},
		"disqo --requirepass $(false) --timeout": {"--timeout"},
	} {
		words := append([]string{"-uc", tab, "bash", script}, strings.Split(line, " ")...)
		out, err := exec.CommandContext(t.Context(), "bash", words...).CombinedOutput()
		require.NoError(t, err, "%s: %s", line, out)
		require.Equal(t, want, strings.Split(strings.TrimSuffix(string(out), "\n"), "\n"), line)
	}
}

func TestCompletionSyntax(t *testing.T) {
	t.Parallel()
	for _, shell := range []string{"zsh", "fish"} {
		t.Run(shell, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), servertest.Need(t, shell), "-n", "/dev/stdin")
			cmd.Stdin = strings.NewReader(completionScript(t, shell))
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
		})
	}
}
