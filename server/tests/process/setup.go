package process

import (
	"os"
	"strconv"
)

// Flags returns arguments for a broker that has the directives of Redis. If port is 0, the broker selects one.
func Flags(host string, port int, dir string, directives ...string) []string {
	on := "any"
	if port != 0 {
		on = strconv.Itoa(port)
	}
	return append([]string{"--bind", host, "--port", on, "--dir", dir}, directives...)
}

// WorkDir creates a directory for a run. It is in dir, or in the system's directory for temporary files if dir is "".
func WorkDir(dir, name string) (string, error) {
	if dir != "" {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return "", err
		}
	}
	return os.MkdirTemp(dir, name)
}
