package servertest

import (
	"cmp"
	"os"
	"os/exec"
	"testing"
)

// debianPackages names the package of each program that is not in a package of its own name.
var debianPackages = map[string]string{
	"/usr/bin/python3": "python3",
	"docker":           "docker.io",
	"nc":               "netcat-openbsd",
	"node":             "nodejs",
	"php":              "php-cli",
	"promtool":         "prometheus",
	"redis-benchmark":  "redis-tools",
	"redis-cli":        "redis-tools",
	"script":           "bsdutils",
	"systemd-analyze":  "systemd",
}

// Need returns the path of the first of these programs that is installed. If none is, it calls Missing.
func Need(t testing.TB, programs ...string) string {
	t.Helper()
	for _, name := range programs {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	Missing(t, "%s is not installed: apt-get install %s", programs[0], cmp.Or(debianPackages[programs[0]], programs[0]))
	return ""
}

// interpreters has, for each language, a command that succeeds if the language's Redis library is installed. Only
// Debian's own Python finds the modules that apt installs.
var interpreters = map[string]struct {
	check    []string
	packages string
}{
	"python": {[]string{"/usr/bin/python3", "-c", "import redis"}, "python3-redis"},
	"ruby":   {[]string{"ruby", "-e", `require "redis"`}, "ruby ruby-redis"},
	"php":    {[]string{"php", "-r", "new Redis();"}, "php-cli php-redis"},
}

// Interpreter returns the program that runs "python", "ruby" or "php". It calls Missing if the program or its Redis
// library is not installed.
func Interpreter(t testing.TB, language string) string {
	t.Helper()
	i, known := interpreters[language]
	if !known {
		t.Fatalf("unknown language %q", language)
	}
	if err := exec.CommandContext(t.Context(), i.check[0], i.check[1:]...).Run(); err != nil {
		Missing(t, "%s with its Redis library is not installed (%v): apt-get install %s", language, err, i.packages)
	}
	return i.check[0]
}

// Missing skips a test because the machine lacks something. In CI it fails the test. Only tests with the build tag
// integration may lack something.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("DISQO_CI") != "" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}
