package main

import (
	"embed"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/template"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/cmd/disqo/exporter"
	"github.com/disqo/disqo/cmd/disqo/importer"
	"github.com/disqo/disqo/cmd/disqo/top"
	"github.com/disqo/disqo/server/config"
)

// scripts has one completion script for each shell. Each is a template that is filled with a script.
//
//go:embed completion
var scripts embed.FS

const completionUsage = `Usage: disqo completion bash | zsh | fish

Prints a script that completes commands, options and directives:

  bash  source <(disqo completion bash)
  zsh   source <(disqo completion zsh)
  fish  disqo completion fish | source
`

// shells are the shells that have a completion script.
var shells = []string{"bash", "zsh", "fish"}

// script is the data of a completion script.
type script struct {
	Shells     []string
	Commands   []config.Doc
	Options    []config.Doc // options that do not start a broker
	Directives []config.Doc
	Top        []config.Doc // options of top
	Export     []config.Doc // options of export
	Import     []config.Doc // options of import
	Disque     []config.Doc // options of import-disque
}

// completion prints the completion script of a shell. It returns an exit code.
func completion(args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && (args[0] == "--help" || args[0] == "-h") {
		fmt.Fprint(stdout, completionUsage)
		return 0
	}
	if len(args) != 1 || !slices.Contains(shells, args[0]) {
		fmt.Fprintf(stderr, "disqo: completion takes the name of a shell: %s\n", strings.Join(shells, ", "))
		return 1
	}
	t := template.Must(template.New(args[0]).Funcs(template.FuncMap{
		"quote": quote, "fishquote": fishQuote, "join": strings.Join,
		"dashed": client.Dashed,
	}).ParseFS(scripts, "completion/"+args[0]))
	if err := t.ExecuteTemplate(stdout, args[0], completed()); err != nil {
		fmt.Fprintf(stderr, "disqo: completion: %v\n", err)
		return 1
	}
	return 0
}

func completed() script {
	return script{
		Shells:     shells,
		Commands:   commandDocs(commands()),
		Options:    commandDocs(optionCommands()),
		Directives: config.Directives(),
		Top:        optionDocs(top.Flags()),
		Export:     optionDocs(exporter.Flags()),
		Import:     optionDocs(importer.Flags()),
		Disque:     optionDocs(importer.DisqueFlags()),
	}
}

// commandDocs returns the names and descriptions of commands.
func commandDocs(commands []command) (docs []config.Doc) {
	for _, c := range commands {
		docs = append(docs, config.Doc{Name: c.name, Help: c.help})
	}
	return docs
}

// optionDocs returns the names, values and descriptions of options.
func optionDocs(flags *flag.FlagSet) (docs []config.Doc) {
	flags.VisitAll(func(f *flag.Flag) {
		value, help := flag.UnquoteUsage(f)
		docs = append(docs, config.Doc{Name: f.Name, Values: value, Help: help})
	})
	return docs
}

// quote quotes s for bash and zsh.
func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// fishQuote quotes s for fish. Fish has escapes inside quotes.
func fishQuote(s string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(s) + "'"
}
