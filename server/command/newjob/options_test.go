package newjob

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

func TestParse(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	for line, want := range map[string]Request{
		"addjob q b 0":                              {Spec: model.Spec{TTL: 86400, Retry: 300}},
		"addjob q b 5 async":                        {Spec: model.Spec{TTL: 86400, Retry: 300}, Timeout: 5, Async: true},
		`addjob q b "" ttl 1`:                       {Spec: model.Spec{TTL: 1, Retry: 1}},
		"addjob q b 0 TTL 20 MAXLEN 7":              {Spec: model.Spec{TTL: 20, Retry: 2, MaxLen: 7}},
		"addjob q b 0 ttl 2999":                     {Spec: model.Spec{TTL: 2999, Retry: 299}},
		"addjob q b 0 ttl 1 ttl 4294967295 retry 0": {Spec: model.Spec{TTL: math.MaxUint32}},
		"addjob q b 0 Delay +5 replicate 3 retry 7": {Spec: model.Spec{Repl: 3, TTL: 86400, Retry: 7, Delay: 5}},
	} {
		want.Spec.Queue = []byte("q")
		want.Spec.Body = []byte("b")
		var got Request
		require.NoError(t, got.Parse(words(line), new(wire.Attributes), cfg, nil, 1), line)
		require.Equal(t, want, got, line)
	}
}

// Disque cuts these numbers to 32 bits. Disqo refuses them and names the option.
func TestParseRefuses(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.MaxQueueName = 4
	cfg.MaxJobSize = 4
	for line, text := range map[string]string{
		"addjob q b 0 retry 4294967296":         "ERR RETRY must be at most 4294967295 seconds",
		"addjob q b 0 ttl 4294967296":           "ERR TTL must be at most 4294967295 seconds",
		"addjob q b 0 delay 4294967296":         "ERR DELAY must be at most 4294967295 seconds",
		"addjob q b 0 ttl 99999999999999999999": "ERR TTL must be a number > 0",
		"addjob q b 0 delay 5 ttl 5":            "ERR The specified DELAY is greater than TTL. Job refused since would never be delivered",
		"addjob q b 0 retry 0 replicate 2":      "ERR With RETRY set to 0 please explicitly set  REPLICATE to 1 (at-most-once delivery)",
		"addjob longer b 0":                     "ERR queue name of 6 bytes exceeds max-queue-name 4",
		"addjob q bbbbb 0":                      "ERR job of 5 bytes exceeds max-job-size 4",
	} {
		err := new(Request).Parse(words(line), new(wire.Attributes), cfg, nil, 1)
		require.EqualError(t, err, text, line)
	}
}

func words(line string) (args [][]byte) {
	for w := range strings.FieldsSeq(line) {
		if w == `""` {
			w = ""
		}
		args = append(args, []byte(w))
	}
	return args
}
