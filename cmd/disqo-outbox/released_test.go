//go:build integration

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// releases are the commits whose --schema has printed the files in testdata.
var releases = []string{"12fd3036", "bbf1e88d"}

// Users keep the tables that they have created with a release. Today's relay and packages work with those, without a migration.
func testReleasedTables(t *testing.T, s *server) {
	file := "outbox-mysql.sql"
	if s.postgres {
		file = "outbox-postgres.sql"
	}
	for _, release := range releases {
		schema, err := os.ReadFile(filepath.Join("testdata", release, file))
		require.NoError(t, err)
		for name, test := range map[string]func(*testing.T, *outbox){
			"bodies": testBodies, "options": testOptions, "packages": testPackages, "monitoring": testReleasedMonitoring,
		} {
			t.Run(name+" with the tables of "+release, func(t *testing.T) {
				d := s.emptyDatabase(t)
				d.do(string(schema))
				broker := servertest.Exec(t)
				test(t, &outbox{d, broker, broker.Dial(t)})
			})
		}
	}
}

// A bad row is marked in its table, and the relay has the metrics of 0.6.
func testReleasedMonitoring(t *testing.T, o *outbox) {
	o.do("INSERT INTO disqo_outbox (queue, body, priority) VALUES ('q', '', -1)")
	log := o.relay("--http", "127.0.0.1:0")
	o.awaitCount(1, "failed AND error LIKE '%priority%'")
	page := get(t, log, "/metrics")
	for _, metric := range []string{"active gauge", "database_up gauge", "sent_rows_total counter", "oldest_row_age_seconds gauge", "failed_rows gauge"} {
		require.Contains(t, page, "# TYPE disqo_outbox_"+metric+"\n")
	}
}
