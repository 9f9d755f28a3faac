package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarnings(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"queue a RATE 50 1\nqueue b RATE 1 1\nqueue a MAXTRIES 5":       `conf:1: 'queue a' has no effect.*conf:3`,
		"user ann on >swordfish\nuser ann ~*":                           `conf:1: 'user ann' has no effect`,
		"bind 127.0.0.1\nbind ::1":                                      `conf:1: 'bind' has no effect`,
		"requirepass ${swordfish}":                                      `placeholder.*requirepass-env`,
		"cluster-secret $(swordfish)":                                   `placeholder`,
		"user ann >$swordfish":                                          `user ann: .*placeholder`,
		`requirepass '"swordfish"'`:                                     `quotes`,
		"requirepass #swordfish":                                        `comment`,
		"maxmemory 512":                                                 `512 bytes`,
		"cluster-node-timeout 15":                                       `milliseconds`,
		"queue mail MAXBYTES 100":                                       `queue mail: .*100 bytes`,
		"cluster-secret change-me-too":                                  `public example`,
		"user ann on >foobared":                                         `public example`,
		`requirepass "swordfish --port=7712"`:                           `separate argument`,
		"join 127.0.0.1 [2001:db8::1]:7711@17711":                       `without cluster-secret`,
		"bind 127.0.0.1 -::1\ncluster-secret swordfish\njoin 192.0.2.1": `conf:3: .*only loopback`,
		"user ann >swordfish ~a:* +@all -acl +backup":                   `user ann: .*add -client\|pause -cluster -config -shutdown,`,
		"bind ::":                       `also serves IPv4`,
		"cluster-announce-ip 192.0.2.1": `without cluster-secret`,
	} {
		warnings := mustLoad(t, text).Warnings()
		require.Len(t, warnings, 1, text)
		require.Regexp(t, want, warnings[0])
		require.NotContains(t, warnings[0], "swordfish")
	}
	for _, text := range []string{
		"bind 0.0.0.0 ::", "bind 0.0.0.0", "queue [test]* TTL 2", "user ann ~* +@all", "user ann +@admin", "user ann ~a:* +@settings",
		"user ann ~a:* +@all -acl -backup -client|pause -cluster -config -shutdown +cluster|info",
	} {
		require.Empty(t, mustLoad(t, text).Warnings(), text)
	}
	defaults := writeFile(t, t.TempDir(), "defaults.conf", "hz 20")
	text := "include " + quote(defaults) + "\nhz 30\nhz 30\njoin a\njoin b\ncluster-secret s\nrequirepass pa$$word\nmaxmemory 1"
	require.Empty(t, mustLoad(t, text, "--maxmemory", "0").Warnings())
	require.Empty(t, mustLoad(t, "bind 127.0.0.1 192.0.2.1\ncluster-secret s\njoin 192.0.2.2\nqueue mail MAXBYTES 1mb").Warnings())
}

func TestBusIsLoopbackOnly(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{"": true, "cluster-protected-mode no": false, "cluster-secret x": false} {
		require.Equal(t, want, mustLoad(t, text).Get().BusIsLoopbackOnly(), text)
	}
}
