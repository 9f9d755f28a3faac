package config

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// lineKey identifies what a line sets. A later line with the same key replaces it.
type lineKey struct{ directive, key string }

func (k lineKey) String() string { return excerpt(k.directive + " " + k.key) }

type appliedLine struct {
	at   position
	args []string
}

// remember records a line, and warns if it replaces another one by accident.
func (l *loader) remember(d *directive, line appliedLine) {
	key := lineKey{d.name, d.keyOf(line.args)}
	old, replaces := l.applied[key]
	l.applied[key] = line
	// Options are meant to override, and so is a file that includes its defaults. But people expect lists to add up.
	overrides := line.at.file == "" || line.at.depth < old.at.depth
	bindsTwice := d.name == "bind" && line.at == old.at
	deliberate := overrides && d.key == nil && !bindsTwice
	if replaces && !deliberate && !slices.Equal(old.args, line.args) {
		l.lost = append(l.lost, fmt.Sprintf("%s: '%s' has no effect, because a later one replaces it (%s); give it only once", old.at, key, line.at))
	}
}

// warnings returns the lines that are lost, and those that probably do not mean what they say. They are not errors, because
// released versions have accepted them.
func (l *loader) warnings() []string {
	var list []string
	for key, line := range l.applied {
		for _, doubt := range []string{doubtOfWords(lookup(key.directive), line.args), l.doubtOfValue(key)} {
			if doubt != "" {
				list = append(list, fmt.Sprintf("%s: %s: %s", line.at, key, doubt))
			}
		}
	}
	slices.Sort(list)
	return append(list, l.lost...)
}

var (
	// placeholder matches the variables of shells, Kubernetes, Windows, templates and manuals.
	placeholder = regexp.MustCompile(`\$\{.+\}|\$\(.+\)|\{\{.+\}\}|^(\$(env:)?[A-Za-z_]\w*|%\w+%|<.+>|__\w+__)$`)
	inQuotes    = regexp.MustCompile(`^(".*"|'.*')$`)
	// exampleSecret matches the secrets in docs/deploy and in the redis.conf of Redis.
	exampleSecret = regexp.MustCompile(`(?i)^(change-?me(-too|-as-well)?|foobared)$`)
	furtherOption = regexp.MustCompile(`\s--\w`)
)

// doubtOfWords returns why the values of a line were probably meant for another program to expand or remove, or "".
func doubtOfWords(d *directive, args []string) string {
	const literal = "a value looks like a placeholder, but is used as it is written; "
	for _, arg := range args {
		arg = strings.TrimPrefix(arg, ">")
		switch { // the password of a user
		case placeholder.MatchString(arg) && d.isPassword():
			return literal + "use " + d.name + "-env or " + d.name + "-file"
		case placeholder.MatchString(arg):
			return literal + "Disqo does not expand variables"
		case exampleSecret.MatchString(arg) && d.has(secret):
			return "this secret is from a public example; choose your own"
		case furtherOption.MatchString(arg):
			return "another option seems to be part of the value; " + hintOptions
		case inQuotes.MatchString(arg):
			return "the quotes are part of the value; remove them if that is not meant"
		case strings.HasPrefix(arg, "#") && d.name != "user":
			return "the word that begins with # is a value; a comment needs a line of its own"
		}
	}
	return ""
}

// doubtOfValue returns why the final value of a directive is probably a mistake, or "".
func (l *loader) doubtOfValue(key lineKey) string {
	c := l.config
	switch name := key.directive; {
	case name == "maxmemory":
		return doubtOfSize(c.MaxMemory, 1e6)
	case name == "maxmemory-clients":
		return doubtOfSize(c.MaxMemoryClients.Bytes, leastClientMemory)
	case name == "auto-aof-rewrite-min-size":
		return doubtOfSize(c.AutoAOFRewriteMinSize, kb)
	case name == "client-output-buffer-limit" && key.key == "pubsub":
		return doubtOfSize(c.ClientOutputBufferLimit.PubSub.Hard, kb)
	case name == "client-output-buffer-limit":
		return doubtOfSize(c.ClientOutputBufferLimit.Hard, kb)
	case name == "cluster-node-timeout" && c.ClusterNodeTimeout < 100:
		return "the unit is milliseconds, so healthy nodes will seem to be down; write 15000 for 15 seconds"
	case name == "bind" && slices.Equal(c.Bind, []string{"::"}):
		return "unlike in Redis, :: alone also serves IPv4; write ::* for IPv6 only, or 0.0.0.0 :: for both"
	case name == "bind" && len(c.Bind) == 0:
		return "unlike in Redis, * alone also serves IPv6; write -0.0.0.0 for IPv4 only, or * -::* for both"
	case name == "user":
		return c.User.Get(key.key).Warning()
	case name == "tls-ca-cert-file" && c.TLSCACertFile != "" && c.ServesTLS() && !l.isExplicit("tls-auth-clients"):
		return "unlike in Redis, clients need no certificate by default; set tls-auth-clients to yes or no"
	case name == "syslog-enabled" && c.SyslogEnabled:
		return "Disqo does not write to syslog; its log goes to standard error or logfile"
	case name == "advertise-addr":
		return doubtOfAdvertised(c)
	case name == "join":
		return doubtOfJoin(c, strings.Fields(key.key))
	case name == "queue":
		return doubtOfQuota(c, key.key)
	}
	return ""
}

// doubtOfSize warns of a size below the least one that makes sense. 0 means no limit.
func doubtOfSize(n, least int64) string {
	if n == 0 || n >= least {
		return ""
	}
	return fmt.Sprintf("the size is only %d bytes; write a larger one with its unit, as in 100mb", n)
}

func doubtOfAdvertised(c *Config) string {
	switch ip, err := netip.ParseAddr(c.AdvertiseAddr); {
	case err != nil, ip.IsLoopback():
	case ip.IsUnspecified():
		return "nobody can connect to this address; name one of this machine, or remove the directive"
	case c.BusIsLoopbackOnly():
		return "without cluster-secret, no other node can join at this address; set cluster-secret if this node is part of a cluster"
	}
	return ""
}

// doubtOfQuota warns of a MAXBYTES that leaves room for hardly any job.
func doubtOfQuota(c *Config, pattern string) string {
	for _, setting := range c.Queue {
		if setting.Pattern == pattern {
			return doubtOfSize(setting.MaxBytes, kb)
		}
	}
	return ""
}
