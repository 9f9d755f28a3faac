package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/cluster/bind"
	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/resp"
)

// healthTimeout is the most time that a health check takes, from connecting to the reply. The timeout in the Dockerfile
// is longer.
const healthTimeout = 3 * time.Second

// healthcheck checks whether the broker that was started with the same arguments on this machine is alive. It uses HTTP
// if http-port is set, and PING otherwise. It returns exit code 0 if the broker is alive. Otherwise it prints the
// reason and returns 1.
func healthcheck(args []string, _, stderr io.Writer) int {
	return check(args, stderr, func(cfg *config.Config) error {
		if !cfg.ServesHTTP() {
			return ping(cfg)
		}
		return probe(cfg, "/healthz")
	})
}

// readycheck asks the broker over HTTP whether clients can use it now.
func readycheck(args []string, _, stderr io.Writer) int {
	return check(args, stderr, func(cfg *config.Config) error {
		if !cfg.ServesHTTP() {
			return errors.New("--readycheck asks the HTTP side, and there is none: set http-port")
		}
		return probe(cfg, "/readyz")
	})
}

// check reads the configuration and calls ask. It prints any error.
func check(args []string, stderr io.Writer, ask func(cfg *config.Config) error) int {
	set, err := config.Load(args)
	if err != nil {
		fmt.Fprintf(stderr, "disqo: not healthy: %s\n", explainLoad(args, err))
		return 1
	}
	if err := ask(set.Get()); err != nil {
		fmt.Fprintf(stderr, "disqo: not healthy: %v\n", err)
		return 1
	}
	return 0
}

// probe requests a health page of the broker. These pages need no password.
func probe(cfg *config.Config, path string) error {
	addr, err := ownAddress(cfg, cfg.HTTPPort, "http-port")
	if err != nil {
		return err
	}
	client := http.Client{Timeout: healthTimeout, Transport: &http.Transport{}} // without a proxy
	res, err := client.Get("http://" + addr + path)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(res.Body, 1<<10))
	if res.StatusCode == http.StatusOK {
		return err
	}
	return fmt.Errorf("%s of %s answers %d: %s", path, addr, res.StatusCode, strings.TrimSpace(string(text)))
}

// ping sends PING. The broker is alive if it answers PONG. It is also alive if it answers that it needs a password.
func ping(cfg *config.Config) error {
	addr, secure, err := clientAddress(cfg)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
	defer cancel()
	// The health check does not verify the certificate, because the certificate is for another name.
	conn, err := client.Dial(ctx, &client.Options{Addr: addr, TLS: secure, Insecure: true})
	if err != nil {
		return err
	}
	defer conn.Close()
	if secure && cfg.TLSAuthClients == "yes" {
		return nil // the broker will ask for a client certificate, so it is alive
	}
	replies, err := conn.Ask(ctx, []string{"PING"})
	no := resp.ErrorReply("")
	switch {
	case errors.As(err, &no) && (strings.HasPrefix(string(no), "NOAUTH ") || strings.HasPrefix(string(no), "DENIED ")):
		return nil
	case no == "ERR max number of clients reached":
		return nil // the broker is busy, and a restart would not help
	case err != nil:
		return fmt.Errorf("PING of %s: %w", addr, err)
	case replies[0] != "PONG":
		return fmt.Errorf("PING of %s was answered %q", addr, fmt.Sprint(replies[0]))
	}
	return nil
}

// clientAddress returns the address of the broker for clients on the same machine, and whether that port speaks TLS. If
// port is 0, it is the unix socket or tls-port.
func clientAddress(cfg *config.Config) (addr string, secure bool, err error) {
	switch {
	case cfg.Port != 0:
		addr, err = ownAddress(cfg, cfg.Port, "port")
		return addr, cfg.OnlyTLS(), err
	case cfg.UnixSocket != "":
		return cfg.Path(cfg.UnixSocket), false, nil
	case cfg.ServesTLS():
		addr, err = ownAddress(cfg, cfg.TLSPort, "tls-port")
		return addr, true, err
	}
	return "", false, errors.New("port 0 is none, and there is no unixsocket, tls-port or http-port to ask")
}

// ownAddress returns the address of a port of the broker for clients on the same machine. name is the directive that
// sets the port.
func ownAddress(cfg *config.Config, port int, name string) (string, error) {
	if port == config.AnyPort {
		return "", fmt.Errorf("%s is any free one: say which with --%s", name, name)
	}
	hosts, err := bind.Hosts(cfg.Bind)
	if err != nil {
		return "", err
	}
	host := "127.0.0.1"
	if len(hosts) > 0 {
		host = hosts[0]
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		host = "127.0.0.1"
		if ip.Is6() {
			host = "::1"
		}
	}
	return net.JoinHostPort(host, strconv.Itoa(port)), nil
}
