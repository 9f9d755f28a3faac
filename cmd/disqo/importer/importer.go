// Package importer implements the commands import and import-disque: their options, help and exit codes.
//
// Each source has its own package below this one: beanstalkd, disque, files and redis. They share the packages target and report.
// The tests that need a broker are all here, so that only one test program links the server.
package importer

import (
	"flag"
	"io"

	"github.com/disqo/disqo/cmd/disqo/client"
)

// Exit codes of import and import-disque.
const (
	importDone = iota
	importFailed
	importStopped
	importCorrupt
)

// brokerFlags returns the options of a command that say how to reach the broker.
func brokerFlags(command string, o *client.Options) *flag.FlagSet {
	f := flag.NewFlagSet(command, flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Func("to", "`host:port` of the broker, or a URL with disqo://; the default is "+client.DefaultAddr, o.SetAddr)
	o.Flags(f)
	return f
}
