package server

import (
	"errors"
	"log/slog"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command"
	"github.com/disqo/disqo/server/config"
)

var errNoListener = errors.New("no client could reach this broker: set port (0 is none), tls-port with its certificate, unixsocket or http-port")

// Check finds errors that config.Load cannot find: directives that need each other, renamed commands that do not exist,
// and certificates that cannot be read. It does not check whether ports are free.
func Check(cfg *config.Config) error {
	if cfg.Port == 0 && !cfg.ServesTLS() && cfg.UnixSocket == "" && cfg.HTTPPort < 0 {
		return errNoListener
	}
	if cfg.SentinelPort != 0 && cfg.Port == 0 && !cfg.ServesTLS() {
		return errSentinelAlone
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
