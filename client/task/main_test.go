package task_test

import (
	"log"
	"testing"
	"time"

	"github.com/disqo/disqo/client/internal/pace"
	"github.com/disqo/disqo/server/tests/examples"
)

// addr is where the examples find a broker.
var addr string

func TestMain(m *testing.M) {
	pace.Fetch = 200 * time.Millisecond // each worker waits so long at its end
	if err := examples.Main(m, &addr); err != nil {
		log.Fatal(err)
	}
}
