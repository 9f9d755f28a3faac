package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/cmd/disqo-outbox/table"
	broker "github.com/disqo/disqo/cmd/disqo/client"
)

// databaseEnv can have the URL. Other users of the machine can see the command line, but not the environment.
const databaseEnv = "DISQO_OUTBOX_DATABASE"

const usage = `Usage: disqo-outbox DATABASE --schema
       disqo-outbox DATABASE [--to host:port | --to URL | --from-env] [options]

Turns each committed row of a table into a job, and then deletes the row.

DATABASE is postgres://user@host/name or mysql://user@host/name. It can also be in the
environment variable ` + databaseEnv + `. Put its password into PGPASSWORD or MYSQL_PWD.

`

type options struct {
	location    table.Location
	broker      redis.UniversalOptions
	keyTime     time.Duration
	http        string // "": no health check and no metrics
	schema      bool
	version     bool
	noDiscovery bool
	spread      bool
}

// parseOptions returns flag.ErrHelp if it has written the help.
func parseOptions(args []string, help io.Writer) (o options, err error) {
	var login broker.Options
	f := flag.NewFlagSet("disqo-outbox", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	name := f.String("table", "disqo_outbox", "the table's `name` (default: disqo_outbox)")
	f.Func("to", "`host:port` of a node, several with commas, or a URL with disqo:// (default: "+broker.DefaultAddr+")", login.SetAddr)
	f.DurationVar(&o.keyTime, "key-time", 10*time.Minute, "a killed relay causes no duplicate if a relay goes on within this `time` (default: 10m)")
	f.StringVar(&o.http, "http", "", "serve /healthz, /readyz and /metrics at this `host:port`")
	f.BoolVar(&o.schema, "schema", false, "print the SQL that creates the tables, without connecting")
	f.BoolVar(&o.version, "version", false, "print the version")
	f.BoolVar(&o.noDiscovery, "no-discovery", false, "use only the nodes in --to, for example behind a load balancer")
	f.BoolVar(&o.spread, "spread", false, "prefer a random node of the cluster to the first one in --to")
	login.Flags(f)
	words, err := broker.Parse(f, args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(help, usage)
		broker.Describe(help, f)
	}
	switch {
	case err != nil || o.version:
		return o, err
	case len(words) > 1:
		return o, errors.New("give only one database, and the broker with --to")
	case o.keyTime < time.Minute || o.keyTime > keyTimeMax:
		return o, errors.New("--key-time is between 1m and 720h")
	}
	o.location, err = table.Locate(cmp.Or(strings.Join(words, ""), os.Getenv(databaseEnv)), *name)
	if err = cmp.Or(err, login.Complete()); err != nil {
		return o, err
	}
	o.spread = o.spread || login.URL.Spread
	o.noDiscovery = o.noDiscovery || login.URL.NoDiscovery
	o.broker = redis.UniversalOptions{Addrs: login.URL.Addrs, Username: login.User, Password: login.Password}
	if login.TLS {
		o.broker.TLSConfig, err = login.TLSConfig()
	}
	return o, err
}

const keyTimeMax = 720 * time.Hour
