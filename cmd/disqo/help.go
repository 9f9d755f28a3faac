package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/server/config"
)

// help describes the command, option or directive that its first argument names. Without an argument it describes all
// of them. It returns an exit code.
func help(args []string, stdout, stderr io.Writer) int {
	if len(args) == 0 {
		return printUsage(nil, stdout, stderr)
	}
	topic := strings.ToLower(strings.TrimLeft(args[0], "-"))
	for _, q := range optionCommands() {
		if q.name == topic {
			client.WriteEntry(stdout, "--"+q.name, q.help)
			return 0
		}
	}
	for _, c := range commands() {
		if c.name == topic {
			return c.run([]string{"--help"}, stdout, stderr)
		}
	}
	for _, d := range config.Directives() {
		if d.Name == topic || d.Alias == topic && topic != "" {
			describeDirectives(stdout, d)
			return 0
		}
	}
	fmt.Fprintf(stderr, "disqo: there is no help on %q%s\n", args[0], suggestion(topic))
	return 1
}

func printUsage(_ []string, stdout, _ io.Writer) int {
	fmt.Fprint(stdout, "Usage: disqo [file | -] [--directive value ...]\n")
	for _, c := range commands() {
		fmt.Fprintf(stdout, "       disqo %s%s\n", c.name, c.args)
	}
	fmt.Fprint(stdout, `
Disqo is a distributed job broker that speaks the Redis protocol. Without
arguments, it listens on port 7711 and keeps its jobs in the working directory.
To get the dashboard at http://127.0.0.1:8711/ too, start it like this:

  disqo --http-port 8711

Configure it with directives, either in a file ("port 7712", one per line)
or as options (--port 7712). Options override the file. Use - to read the
file from standard input, and a path such as ./top if it is named like a command.

Common directives, with their defaults:

`)
	common, others, ignored := groupDirectives()
	describeDirectives(stdout, common...)
	fmt.Fprint(stdout, "\nCommands:\n\n")
	for _, c := range commands() {
		client.WriteEntry(stdout, c.name, c.help)
	}
	fmt.Fprint(stdout, `
Options that do not start a broker. Give a check the same arguments as the
broker; it exits with 0 if it passes:

`)
	for _, q := range optionCommands() {
		client.WriteEntry(stdout, "--"+q.name, q.help)
	}
	fmt.Fprint(stdout, "\nOther directives, with their defaults:\n\n")
	describeDirectives(stdout, others...)
	fmt.Fprint(stdout, "\nDirectives of Disque that have no effect:\n\n")
	describeDirectives(stdout, ignored...)
	return 0
}

// commonDirectives are those that most installations set, in the order of the help text.
var commonDirectives = []string{"port", "bind", "dir", "maxmemory", "requirepass", "http-port", "join", "cluster-secret"}

// groupDirectives puts each directive into one section of the help text.
func groupDirectives() (common, others, ignored []config.Doc) {
	common = make([]config.Doc, len(commonDirectives))
	for _, d := range config.Directives() {
		place := slices.Index(commonDirectives, d.Name)
		switch {
		case place >= 0:
			common[place] = d
		case d.NoEffect:
			ignored = append(ignored, d)
		default:
			others = append(others, d)
		}
	}
	return common, others, ignored
}

func describeDirectives(w io.Writer, docs ...config.Doc) {
	for _, d := range docs {
		def := d.Default
		help := d.Help
		if def == "" {
			def = `""`
		}
		if d.Values != "" {
			help += " (" + d.Values + ")"
		}
		client.WriteEntry(w, d.Name+" "+def, help)
	}
}
