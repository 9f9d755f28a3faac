package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"github.com/disqo/disqo/cluster/bind"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node/cron"
)

var errNoListener = errors.New("no client could reach this broker: set port (0 is none), tls-port with its certificate, unixsocket or http-port")

// Check finds errors that config.Load cannot find: directives that need each other, renamed commands that do not exist,
// and certificates that cannot be read. It does not check whether ports are free.
func Check(cfg *config.Config) error {
	if cfg.Port == 0 && !cfg.ServesTLS() && cfg.UnixSocket == "" && !cfg.ServesHTTP() && cfg.BeanstalkPort == 0 {
		return errNoListener
	}
	if cfg.SentinelPort != 0 && cfg.Port == 0 && !cfg.ServesTLS() {
		return errSentinelAlone
	}
	if cfg.BeanstalkUser != "" && cfg.Account(cfg.BeanstalkUser) == nil {
		return fmt.Errorf("beanstalk-user %s: there is no such user; define it with the directive user", cfg.BeanstalkUser)
	}
	if cfg.ClusterSecret == "" && cfg.ClusterSecretAlso != "" {
		return broker.ErrSecondSecret
	}
	if _, err := command.New(cfg.RenameCommand); err != nil {
		return err
	}
	quiet := slog.New(slog.DiscardHandler)
	if cfg.ServesTLS() {
		if _, err := clientTLS(cfg, quiet); err != nil {
			return err
		}
	}
	_, err := broker.LinkTLS(cfg, quiet)
	return err
}

// CheckStart validates a configuration, and finds what would stop this user from starting the broker on this machine. The broker
// may be running already, so CheckStart neither takes its ports nor touches its files.
func CheckStart(set *config.Set) error {
	cfg := set.Get()
	hosts, err := bind.Hosts(cfg.Bind)
	for _, host := range hosts {
		err = cmp.Or(err, bind.Check(host))
	}
	return cmp.Or(Check(cfg), err, checkPorts(cfg), checkPaths(cfg), checkSharedPaths(cfg), broker.CheckAOFMark(set, nil))
}

// checkPorts returns an error if two listeners would have the same port.
func checkPorts(cfg *config.Config) error {
	tlsPort := 0
	if cfg.ServesTLS() && !cfg.OnlyTLS() {
		tlsPort = cfg.TLSPort
	}
	bus, err := broker.BusPort(cfg, cmp.Or(cfg.Port, tlsPort), 0)
	if err != nil {
		return err
	}
	taken := map[int]string{}
	for _, l := range []struct {
		directive string
		port      int
	}{{"port", cfg.Port}, {"tls-port", tlsPort}, {"http-port", cfg.HTTPPort}, {"sentinel-port", cfg.SentinelPort}, {"beanstalk-port", cfg.BeanstalkPort}, {"cluster-port", bus}} {
		if other := taken[l.port]; other != "" && l.port > 0 && l.port != config.AnyPort {
			return fmt.Errorf("%s and %s are both %d: give each its own port", other, l.directive, l.port)
		}
		taken[l.port] = l.directive
	}
	return nil
}

// checkPaths returns an error if the broker could not write one of its files.
func checkPaths(cfg *config.Config) error {
	socket := cfg.Path(cfg.UnixSocket)
	identity := cfg.Path(cfg.ClusterConfigFile)
	if limit := len(syscall.RawSockaddrUnix{}.Path) - 1; len(socket) > limit {
		return fmt.Errorf("unixsocket %s: the path may have %d bytes at most", socket, limit)
	}
	if info, err := os.Lstat(socket); err == nil && info.Mode()&fs.ModeSocket == 0 {
		return fmt.Errorf("unixsocket %s: another file has that path", socket)
	}
	err := cmp.Or(
		checkWritable("cluster-config-file", filepath.Dir(identity)+string(filepath.Separator)+".", true), // it is replaced by a rename
		checkNoDirectory("cluster-config-file", identity),
		checkWritable("logfile", cfg.Path(cfg.LogFile), false),
		checkWritable("pidfile", cfg.Path(cfg.PidFile), false),
		checkWritable("unixsocket", socket, false),
	)
	if err == nil && cfg.AppendOnly {
		err = checkWritable("appendonly", cfg.AOFDir(), true)
	}
	return err
}

// checkSharedPaths returns an error if the broker cannot start because two of its files have the same path.
// Devices such as /dev/null can be shared.
func checkSharedPaths(cfg *config.Config) error {
	type file struct{ directive, path string }
	files := []file{
		{"cluster-config-file", cfg.Path(cfg.ClusterConfigFile)}, {"unixsocket", cfg.Path(cfg.UnixSocket)},
		{"logfile", cfg.Path(cfg.LogFile)}, {"pidfile", cfg.Path(cfg.PidFile)},
	}
	if cfg.AppendOnly {
		files = append(files, file{"appendonly", cfg.AOFDir()})
	}
	taken := map[string]string{}
	for _, f := range files {
		info, err := os.Stat(f.path)
		isDevice := err == nil && info.Mode()&(fs.ModeDevice|fs.ModeNamedPipe) != 0
		if f.path == "" || isDevice {
			continue
		}
		path, err := filepath.Abs(f.path)
		if err != nil {
			return fmt.Errorf("%s: %w", f.directive, err)
		}
		other := taken[path]
		startsAnyway := f.directive == "pidfile" && other != "unixsocket" // the pid overwrites a plain file
		if other != "" && !startsAnyway {
			return fmt.Errorf("%s and %s both use %s: give each its own path", other, f.directive, path)
		}
		taken[path] = f.directive
	}
	return nil
}

// checkNoDirectory returns an error if the path of a file names a directory.
func checkNoDirectory(directive, path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return fmt.Errorf("%s: %s is a directory; name a file", directive, path)
	}
	return nil
}

// checkWritable returns an error if a file or directory can be neither written nor created. An empty path means none.
func checkWritable(directive, path string, isDir bool) error {
	if path == "" {
		return nil
	}
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		path = filepath.Dir(path)
	case err != nil, info.IsDir() == isDir:
	case isDir:
		return fmt.Errorf("%s: %s is not a directory", directive, path)
	default:
		return checkNoDirectory(directive, path)
	}
	if err := mayWrite(path); err != nil {
		return fmt.Errorf("%s: this user cannot write to %s: %w", directive, filepath.Clean(path), err)
	}
	return nil
}

// Warnings returns what the configuration and the environment probably do not mean.
func Warnings(set *config.Set) []string {
	warnings := set.Warnings()
	if warning := cron.LocalZone().Warning(); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}

func (s *Server) logWarnings() {
	for _, warning := range Warnings(s.Config) {
		s.Log.Warn("the configuration may not mean what it seems to; correct what the warning names", "warning", warning)
	}
}
