package main

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/disqo/disqo/cmd/disqo/exporter"
	"github.com/disqo/disqo/cmd/disqo/importer"
	"github.com/disqo/disqo/cmd/disqo/top"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/config"
)

// command is a task that the program can do instead of running the broker.
type command struct {
	name  string
	short string                                                   // short form of an option, such as -h; "" if there is none
	args  string                                                   // its arguments, as the usage text shows them
	help  string                                                   // one line
	run   func(args []string, stdout, stderr io.Writer) (code int) // args are the other arguments
}

// commands returns the commands that are the first word on the command line.
func commands() []command {
	showTop := func(args []string, stdout, stderr io.Writer) int { return top.Run(args, os.Stdin, stdout, stderr) }
	importDisque := func(args []string, stdout, stderr io.Writer) int {
		return importer.ImportDisque(buildInfo(), args, stdout, stderr)
	}
	export := func(args []string, stdout, stderr io.Writer) int {
		return exporter.Export(buildInfo().Version, args, stdout, stderr)
	}
	return []command{
		{name: "top", args: " [host:port | URL] [options]", help: "watch the nodes and queues of a cluster in the terminal", run: showTop},
		{name: "completion", args: " bash | zsh | fish", help: "print a completion script for a shell", run: completion},
		{name: "export", args: " [options] FILE", help: "save a running cluster to a file", run: export},
		{name: "import", args: " [options] PATH ... | URL", help: "import an export, backups, or a running Redis or beanstalkd", run: importer.Import},
		{name: "import-disque", args: " [options] file.aof ...", help: "import jobs from the append-only files of Disque", run: importDisque},
		{name: "help", args: " [command | option | directive]", help: "explain a command, an option or a directive", run: help},
		{name: "version", help: "print the version", run: printVersion},
	}
}

// optionCommands returns the commands that are options. They can stand anywhere among the arguments of the broker.
func optionCommands() []command {
	return []command{
		{name: "help", short: "-h", help: "list all commands, options and directives", run: printUsage},
		{name: "version", short: "-v", help: "print the version", run: printVersion},
		{name: "healthcheck", help: "ask a running broker whether it is alive", run: healthcheck},
		{name: "readycheck", help: "ask a running broker whether it is ready for clients", run: readycheck},
		{name: "stopcheck", help: "ask a running broker whether a node of its cluster may be stopped now", run: stopcheck},
		{name: "stopwait", help: "repeat --stopcheck until it passes, for up to five minutes", run: stopwait},
		{name: "prestop", help: "for a preStop hook: wait up to five minutes for a good moment to stop this node", run: prestop},
		{name: "configcheck", help: "check that the configuration works for this user on this machine, and print its warnings", run: configcheck},
	}
}

// findCommand returns the command that args ask for, and the other arguments. It returns nil if args start the broker.
func findCommand(args []string) (*command, []string) {
	if len(args) > 0 {
		for _, c := range commands() {
			if c.name == args[0] {
				return &c, args[1:]
			}
		}
	}
	for _, q := range optionCommands() {
		at := slices.Index(args, "--"+q.name)
		if at < 0 && q.short != "" { // after an option, -h would be its value
			at = slices.Index(args[:leadingWords(args)], q.short)
		}
		if at >= 0 {
			return &q, removeOption(args, at)
		}
	}
	return nil, nil
}

// leadingWords returns how many arguments stand before the first option.
func leadingWords(args []string) int {
	n := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--") })
	if n < 0 {
		return len(args)
	}
	return n
}

// removeOption removes the option at position at. Words after that option are moved before all other options, because
// one of them can be the name of the configuration file.
func removeOption(args []string, at int) []string {
	before := args[:at]
	after := args[at+1:]
	file := leadingWords(before)
	words := leadingWords(after)
	return slices.Concat(before[:file], after[:words], before[file:], after[words:])
}

func printVersion(_ []string, stdout, _ io.Writer) int {
	build := buildInfo()
	fmt.Fprintf(stdout, "disqo %s commit %s %s %s/%s\n", build.Version, build.Commit, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return 0
}

// configcheck loads the configuration that args name. It returns exit code 0 if a broker would accept the
// configuration. Otherwise it prints the error and returns 1.
func configcheck(args []string, _, stderr io.Writer) int {
	set, err := config.Load(args)
	if err != nil {
		fmt.Fprintf(stderr, "disqo: %s\n", explainLoad(args, err))
		return 1
	}
	if err := server.CheckStart(set); err != nil {
		fmt.Fprintf(stderr, "disqo: %s\n", explainStart(set.Get().Dir, err))
		return 1
	}
	for _, warning := range server.Warnings(set) {
		fmt.Fprintf(stderr, "disqo: warning: %s\n", warning)
	}
	return 0
}
