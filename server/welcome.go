package server

import (
	"fmt"
	"net"
	"strconv"

	"github.com/disqo/disqo/server/config"
)

// welcome logs the next steps for somebody who tries Disqo. An operator who has set a password or a cluster needs none.
// plain has the addresses at which clients connect without TLS.
func (s *Server) welcome(cfg *config.Config, plain []net.Addr) {
	if !cfg.Open() || len(cfg.Join) > 0 || len(plain) == 0 {
		return
	}
	s.Log.Info("to add a job, run: redis-cli " + cliTarget(plain[0]) + " ADDJOB mail hello 0")
	switch {
	case cfg.Dashboard == "no":
	case s.http == nil:
		s.Log.Info("to see the dashboard, start with --http-port 8711")
	default:
		host, port := reachable(s.httpListeners[0].Addr().(*net.TCPAddr))
		s.Log.Info("the dashboard is at http://" + net.JoinHostPort(host, port) + "/")
	}
}

// loopback is the host to which redis-cli connects by default.
const loopback = "127.0.0.1"

// cliTarget returns the options with which redis-cli reaches a listener.
func cliTarget(addr net.Addr) string {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return "-s " + addr.String()
	}
	host, port := reachable(tcp)
	if host == loopback {
		return "-p " + port
	}
	return fmt.Sprintf("-h %s -p %s", host, port)
}

// reachable returns where a client on this machine finds a listener.
func reachable(addr *net.TCPAddr) (host, port string) {
	host = addr.IP.String()
	if addr.IP.IsUnspecified() {
		host = loopback
	}
	return host, strconv.Itoa(addr.Port)
}
