package docs

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each alert has its steps.
func TestAlertsAreDocumented(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("operate/alerts.md")
	require.NoError(t, err)
	var alerts []string
	for _, file := range []string{"alerts.yml", "worker-alerts.yml"} {
		rules, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(`(?m)- alert: (\w+)$`).FindAllStringSubmatch(string(rules), -1) {
			alerts = append(alerts, strings.ToLower(m[1]))
		}
	}
	require.ElementsMatch(t, alerts, headings(string(page))[1:])
}
