package similar

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPatterns(t *testing.T) {
	for pattern, reasons := range map[string][]string{
		"":                   {"", "\ntrace"},
		"order # failed":     {"order 7 failed\r\n line 3", "order #12 failed", "order -1,000.50 failed"},
		"after #ms":          {"after 5ms", "after 15000ms", "after 0.25ms"},
		"dial #":             {"dial 127.0.0.1:80"},
		"user# on web-#":     {"user1 on web-3", "user12345 on web-12"},
		"no cus_#":           {"no cus_NffrFeUfNV2Hib", "no cus_QXbTrkLPwZmnRt", "no cus_17"},
		"订单#失败\xff":          {"订单12失败\xff"},
		"S#Error EC#Timeout": {"S3Error EC2Timeout"},
		"<#>": {
			"<550e8400-e29b-41d4-a716-446655440000>", "<ABCDEFAB-abcd-4bcd-abcd-abcdefabcdef>", "<0x7f3a>", "<deadbeef>", "<a3f>",
			"<01ARZ3NDEKTSV4RRFFQ69G5FAV>", "<D-fdf6e553-9saZ3LXh9y0l+k/D4FMoBlz6-05a1>", "<kx9qbzde>",
		},
	} {
		for _, reason := range reasons {
			require.Equal(t, pattern, string(Pattern([]byte(reason))), reason)
			require.True(t, Matches([]byte(reason), []byte(pattern)), reason)
			require.False(t, Matches([]byte("other "+reason), []byte(pattern)), reason)
		}
	}
}

func TestNamesStay(t *testing.T) {
	const names = "KeyError: bad feed 'billing_currency' HTTPSConnectionPool ERR_CONNECTION_REFUSED Swift_TransportFailure getUserByIdOrName "
	require.Equal(t, names, string(Pattern([]byte(names))))
}

func TestLinesThatWereCut(t *testing.T) {
	tail := strings.Repeat(" and so on", 100)
	require.Equal(t, Pattern([]byte("1"+tail)), Pattern([]byte("1234"+tail)))
}

func TestPatternNamesItsGroup(t *testing.T) {
	parts := strings.Fields("1 23 a abcdef x Q ZkP Error Time _ - . # 0x é /")
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		var reason []byte
		for range random.IntN(12) {
			reason = append(reason, parts[random.IntN(len(parts))]...)
		}
		require.True(t, Matches(reason, Pattern(Pattern(reason))), "%s", reason)
	}
}
