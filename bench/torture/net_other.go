//go:build !linux

package torture

import (
	"context"
	"errors"
	"os/exec"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/process"
)

// network does nothing. It needs network namespaces, which only Linux has.
type network struct{}

var errNoNetwork = errors.New("bench: a network for the cluster needs Linux")

func newNetwork(int) (*network, error) { return nil, errNoNetwork }

func (f *network) close() {}

func (f *network) addr(int) string { return "" }

func (f *network) port() int32 { return clusterPort }

func (f *network) cut([]link) error { return errNoNetwork }

func (f *network) block([]link, bool) error { return errNoNetwork }

func (f *network) dial(context.Context, string, time.Duration) (*respconn.Conn, error) {
	return nil, errNoNetwork
}

func (f *network) start(int, *exec.Cmd) error { return errNoNetwork }

func freeze(*process.Process, bool) error { return errNoNetwork }
