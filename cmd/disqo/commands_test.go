package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
)

func TestHelp(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"--help"}, {"-h"}, {"help"}, {"disqo.conf", "-h"}, {"--port", "1", "--help"}, {"--healthcheck", "--help"}} {
		code, out, errOut := call(args...)
		require.Equal(t, 0, code)
		require.Empty(t, errOut)
		require.True(t, strings.HasPrefix(out, "Usage: disqo [file | -] [--directive value ...]\n"), out)
		require.Contains(t, out, "\n       disqo top [host:port | URL] [options]\n       disqo completion bash | zsh | fish\n")
		require.Regexp(t, `(?s)\nCommon directives[^\n]*\n\n  port .*\nOther directives.*have no effect:\n\n  activerehashing `, out)
		unwrapped := strings.ReplaceAll(out, "\n      ", " ")
		for _, d := range config.Directives() {
			require.Regexp(t, `(?m)^  `+regexp.QuoteMeta(d.Name)+` .+ `+regexp.QuoteMeta(d.Help), unwrapped, "a directive, its default and what it is")
		}
	}
}

func TestHelpFitsAHundredColumns(t *testing.T) {
	t.Parallel()
	_, all, _ := call("--help")
	for _, c := range commands() {
		_, out, _ := call("help", c.name)
		require.NotEmpty(t, out, c.name)
		all += out
	}
	require.Empty(t, regexp.MustCompile(`.{101,}`).FindAllString(all, -1))
}

func TestHelpOn(t *testing.T) {
	t.Parallel()
	for topic, want := range map[string]string{
		"top":           "Usage: disqo top ",
		"completion":    "Usage: disqo completion bash | zsh | fish\n",
		"import":        "Usage: disqo import [",
		"import-disque": "Usage: disqo import-disque ",
		"help":          "  --help\n",
		"version":       "  --version\n",
		"--healthcheck": "  --healthcheck\n      ask ",
		"appendfsync":   "  appendfsync auto\n      when to sync ",
		"--PORT":        "  port 7711\n",

		"cluster-announce-ip": "  advertise-addr \"\"\n",
	} {
		code, out, errOut := call("help", topic)
		require.Equal(t, 0, code, topic)
		require.Empty(t, errOut, topic)
		require.True(t, strings.HasPrefix(out, want), "%s: %s", topic, out)
	}
	code, out, errOut := call("help", "tpo")
	require.Equal(t, 1, code)
	require.Empty(t, out)
	require.Equal(t, "disqo: there is no help on \"tpo\", did you mean 'disqo top'?\n", errOut)
}

func TestVersion(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"--version"}, {"-v"}, {"version"}, {"disqo.conf", "--version"}, {"--port", "1", "--version"}} {
		code, out, errOut := call(args...)
		require.Equal(t, 0, code)
		require.Empty(t, errOut)
		require.Regexp(t, `^disqo \d+\.\d+\.\d+ commit \S+ go1\.\S+ \w+/\w+\n$`, out)
	}
}

// If a word is unknown, the error suggests the word that was probably meant.
func TestSuggestions(t *testing.T) {
	t.Parallel()
	const list = "; disqo --help lists all commands and options"
	for line, want := range map[string]string{
		"tpo":                                 ", did you mean 'disqo top'?",
		"TOP --once":                          ", did you mean 'disqo top'?",
		"import-d x.aof":                      ", did you mean 'disqo import-disque'?",
		"verison":                             ", did you mean 'disqo version'?",
		"healthcheck":                         ", did you mean 'disqo --healthcheck'?",
		"port 7712":                           ", did you mean 'disqo --port'?",
		"-port 7712":                          ", did you mean 'disqo --port'?",
		"-help":                               ", did you mean 'disqo help'?",
		"start":                               list,
		"--healthchek":                        ", did you mean 'disqo --healthcheck'?",
		"--port 1 --health":                   ", did you mean 'disqo --healthcheck'?",
		"--top":                               ", did you mean 'disqo top'?",
		"--nothing-like-it":                   list,
		"--config disqo.conf":                 "; the configuration file is the first argument: disqo FILE",
		"-c disqo.conf":                       "; the configuration file is the first argument: disqo FILE",
		"--healthcheck --readycheck":          "; another option asks something else already: give one of them",
		"--healthcheck --porrt 1":             ", did you mean 'port'?",
		filepath.Join(t.TempDir(), "no.conf"): "no such file or directory",
	} {
		code, out, errOut := call(strings.Fields(line)...)
		require.Equal(t, 1, code, line)
		require.Empty(t, out, line)
		require.True(t, strings.HasSuffix(errOut, want+"\n"), "%s: %s", line, errOut)
	}
}

// A configuration file can have the name of a command, if the file is given as a path.
func TestFileNamedLikeACommand(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "top")
	require.NoError(t, os.WriteFile(path, []byte("port eleven\n"), 0o600))
	code, _, errOut := call(path)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, path+":1: ")
}
