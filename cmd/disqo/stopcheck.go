package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/resp"
)

const (
	stopCheckTimeout = 15 * time.Second // of one question; the broker waits for its peers several times
	stopWaitPause    = time.Second
	stopWaitMax      = 5 * time.Minute // the grace period in docs/deploy/kubernetes.yaml is longer
)

// stopcheck sends CLUSTER CANSTOP to the broker that was started with the same arguments. The exit code is 0 if a node may be stopped.
func stopcheck(args []string, _, stderr io.Writer) int { return awaitCanStop(args, 0, stderr) }

// stopwait repeats stopcheck until it passes, for up to stopWaitMax.
func stopwait(args []string, _, stderr io.Writer) int { return awaitCanStop(args, stopWaitMax, stderr) }

func awaitCanStop(args []string, timeout time.Duration, stderr io.Writer) int {
	o, err := ownClient(args)
	if err != nil {
		fmt.Fprintf(stderr, "disqo: cannot ask the broker: %v\n", err)
		return 1
	}
	var session client.Session
	defer session.Close()
	return repeatStopCheck(time.Now().Add(timeout), stderr, func() error { return askCanStop(&session, o) }, mayPassLater)
}

// repeatStopCheck calls check until it passes, its error is not worth a retry, or the deadline has come. It prints each new error, and
// returns the exit code.
func repeatStopCheck(deadline time.Time, stderr io.Writer, check func() error, mayRetry func(error) bool) int {
	for last := ""; ; time.Sleep(stopWaitPause) {
		err := check()
		if err == nil {
			return 0
		}
		if err.Error() != last {
			last = err.Error()
			fmt.Fprintf(stderr, "disqo: do not stop a node now: %s\n", last)
		}
		if !mayRetry(err) || !time.Now().Before(deadline) {
			return 1
		}
	}
}

// mayPassLater is false for an error that waiting does not cure, such as a wrong password.
func mayPassLater(err error) bool {
	var reply resp.ErrorReply
	if !errors.As(err, &reply) {
		return true
	}
	code, _, _ := strings.Cut(string(reply), " ")
	return code == "NOTSAFE" || code == "LOADING" || code == "LEAVING" || reply == "ERR max number of clients reached"
}

// ownClient returns how to log in to the broker with these arguments. Like ping, it does not verify the certificate.
func ownClient(args []string) (*client.Options, error) {
	set, err := config.Load(args)
	if err != nil {
		return nil, errors.New(explainLoad(args, err))
	}
	cfg := set.Get()
	o := &client.Options{User: os.Getenv("DISQO_USER"), Password: cmp.Or(os.Getenv("DISQO_PASSWORD"), cfg.RequirePass), Insecure: true}
	o.Addr, o.TLS, err = clientAddress(cfg)
	if o.TLS && cfg.TLSAuthClients == "yes" {
		o.Cert = cfg.Path(cfg.TLSCertFile)
		o.Key = cfg.Path(cfg.TLSKeyFile)
	}
	return o, err
}

func askCanStop(session *client.Session, o *client.Options) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopCheckTimeout)
	defer cancel()
	return session.Use(ctx, o, func(conn *client.Conn) error {
		_, err := conn.Ask(ctx, []string{"CLUSTER", "CANSTOP"})
		return err
	})
}
