package torture

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/process"
)

// nodeNetwork connects the nodes of a cluster with each other and with the clients. It is a virtual network or
// loopback.
type nodeNetwork interface {
	addr(i int) string                                                                    // the IP address of node i
	port() int32                                                                          // a port for clients of the next node that starts for the first time
	start(i int, cmd *exec.Cmd) error                                                     // starts a process of node i
	cut(links []link) error                                                               // cuts these links and restores all others
	block(links []link, on bool) error                                                    // stops or allows TCP connections to the cluster bus
	dial(ctx context.Context, addr string, timeout time.Duration) (*respconn.Conn, error) // connects a client
	close()
}

// loopback gives each node an address of this machine. It needs no root, but its links cannot be cut.
type loopback struct{}

func (loopback) addr(i int) string { return fmt.Sprintf("127.0.0.%d", i+1) }

func (loopback) port() int32 { return int32(process.FreePort()) }

func (loopback) start(_ int, cmd *exec.Cmd) error { return cmd.Start() }

func (loopback) cut([]link) error {
	return errors.New("bench: links of the loopback network cannot be cut")
}

func (l loopback) block(links []link, _ bool) error { return l.cut(links) }

func (loopback) dial(ctx context.Context, addr string, timeout time.Duration) (*respconn.Conn, error) {
	return respconn.Dial(ctx, addr, timeout)
}

func (loopback) close() {}
