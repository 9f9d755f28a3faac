package drift

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/config"
)

// directives are those that settingsOf can return.
var directives = []string{
	"beanstalk-user", "cluster-node-timeout", "cluster-require-majority", "command-scope", "databases",
	"default-backoff", "default-onexpire", "default-replicate", "default-sync",
	"max-job-size", "max-queue-name", "queue", "rename-command", "replace-lost-after", "requirepass", "sentinel-name", "sentinel-pass", "user",
}

// setting is one value that must be equal. Equal meanings have equal values.
type setting struct {
	// key identifies the setting between nodes, which compare only the keys that both have. A version that writes a value in
	// another way must give it a new key.
	key       string
	directive string
	pattern   string // of the directive queue
	value     string
	secret    []byte // the result of hashToPoint, in the place of a value that must not leave the node
}

func public(directive, value string) setting {
	return setting{key: directive, directive: directive, value: value}
}

func secret(directive, value string) setting {
	return setting{key: directive, directive: directive, secret: hashToPoint(directive, value)}
}

// settingsOf returns what must be equal. Directives that describe a machine, such as maxmemory and appendonly, may differ. Nodes
// with another cluster-name or cluster-secret never get a link, and package cluster reports them.
func settingsOf(c *config.Config) []setting {
	list := []setting{
		{key: "majority-rule", directive: "cluster-require-majority", value: c.ClusterRequireMajority},
		public("cluster-node-timeout", strconv.Itoa(c.ClusterNodeTimeout)),
		public("replace-lost-after", strconv.Itoa(c.ReplaceLostAfter)),
		public("default-backoff", c.DefaultBackoff.String()),
		public("default-onexpire", c.DefaultOnExpire),
		public("default-replicate", strconv.Itoa(c.DefaultReplicate)),
		public("default-sync", strconv.Itoa(min(c.DefaultSync, c.DefaultReplicate))),
		public("command-scope", c.CommandScope),
		public("databases", strconv.Itoa(c.Databases)),
		public("max-job-size", strconv.FormatInt(c.MaxJobSize, 10)),
		public("max-queue-name", strconv.Itoa(c.MaxQueueName)),
		defaultPasswords(c), users(c), renames(c),
	}
	if c.SentinelPort != 0 {
		list = append(list, public("sentinel-name", c.SentinelName), secret("sentinel-pass", c.SentinelPass))
	}
	if c.BeanstalkPort != 0 {
		list = append(list, secret("beanstalk-user", c.BeanstalkUser))
	}
	// One node's directive applies to the whole cluster, so only two for the same pattern can disagree.
	for _, q := range c.Queue {
		key := fmt.Sprintf("queue %.16x", sha256.Sum256([]byte(q.Pattern))) // a pattern can be long, and need not be text
		list = append(list, setting{key: key, directive: "queue", pattern: q.Pattern, value: strings.Join(q.Words(), " ")})
	}
	return list
}

// defaultPasswords has the passwords of the default user, whichever of two directives has set them.
func defaultPasswords(c *config.Config) setting {
	u := c.Account(acl.DefaultName)
	if c.RequirePass != "" {
		u = u.WithPassword(acl.HashOf([]byte(c.RequirePass)))
	}
	s := secret("requirepass", u.CanonicalPasswords())
	if c.RequirePass == "" && !u.NoPass {
		s.directive = "user"
	}
	return s
}

// users has everything about the users that defaultPasswords has not.
func users(c *config.Config) setting {
	lines := []string{c.Account(acl.DefaultName).CanonicalRights()}
	for _, u := range c.User.All() {
		if u.Name != acl.DefaultName {
			lines = append(lines, u.Name, u.CanonicalRights(), u.CanonicalPasswords())
		}
	}
	return secret("user", strings.Join(lines, "\n"))
}

// renames is secret, because a new name may serve as a password.
func renames(c *config.Config) setting {
	var lines []string
	for _, r := range c.RenameCommand {
		lines = append(lines, r.From, r.To)
	}
	return secret("rename-command", strings.ToLower(strings.Join(lines, "\n")))
}
