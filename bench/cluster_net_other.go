//go:build !linux

package bench

import (
	"context"
	"errors"
	"os/exec"
	"time"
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

func (f *network) dial(context.Context, string, time.Duration) (*conn, error) {
	return nil, errNoNetwork
}

func (f *network) start(int, *exec.Cmd) error { return errNoNetwork }

func (p *Process) freeze(bool) error { return errNoNetwork }
