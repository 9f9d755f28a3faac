package redis

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strings"
)

const clusterWarning = "the source is one node of a Redis Cluster; import each of its masters"

// fieldsOf returns a reply that has names and values in turn.
func fieldsOf(reply any) map[string]string {
	fields := map[string]string{}
	for pairs := textsOf(reply); len(pairs) >= 2; pairs = pairs[2:] {
		fields[pairs[0]] = pairs[1]
	}
	return fields
}

// describe returns the fields of INFO, and "mode". If the user may not run INFO, it returns those of HELLO, which needs no right.
func (s redisSource) describe() map[string]string {
	info, err := s.ask("INFO")
	if err != nil {
		hello, _ := s.ask("HELLO", "2")
		return fieldsOf(hello)
	}
	fields := map[string]string{}
	for line := range strings.Lines(fmt.Sprint(info)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	fields["mode"] = cmp.Or(fields["redis_mode"], fields["server_mode"]) // the second is Valkey's
	return fields
}

// explainSentinel returns the error for the address of a Sentinel.
func (s redisSource) explainSentinel() error {
	text := "it is a Sentinel, which has no keys; import from the master that it watches"
	reply, _ := s.ask("SENTINEL", "MASTERS")
	masters, _ := reply.([]any)
	for _, master := range masters {
		m := fieldsOf(master)
		text += fmt.Sprintf("; %q is at %s", m["name"], net.JoinHostPort(m["ip"], m["port"]))
	}
	return errors.New(text)
}

// checkRole warns or refuses if the source may have only some of the data.
func (c *Copier) checkRole() error {
	about := c.source.describe()
	isReplica := about["role"] == "slave" || about["role"] == "replica"
	if about["mode"] == "cluster" {
		c.report.Warn(clusterWarning)
		if isReplica {
			_, _ = c.source.ask("READONLY") // if this is refused, the first key gets an error that names the master
		}
	}
	stale := fmt.Sprintf("the source is a replica that has lost its master %s, so its keys may be outdated or incomplete",
		net.JoinHostPort(about["master_host"], about["master_port"]))
	switch link := about["master_link_status"]; {
	case !isReplica || link == "up":
	case link == "":
		c.report.Warn("the source is a replica, and without the right to run INFO, the import cannot tell whether it has lost its master")
	case c.Force:
		c.report.Warn("%s", stale)
	default:
		return errors.New(stale + "; import from the master, or use --force")
	}
	return nil
}
