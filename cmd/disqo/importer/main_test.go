package importer

import (
	"bytes"
	"testing"
	"time"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestMain(m *testing.M) { servertest.Main(m) }

const testTimeout = 30 * time.Second

// call runs import or import-disque, whichever is the first argument, in this process.
func call(args ...string) (code int, stdout, stderr string) {
	var out, errOut bytes.Buffer
	if args[0] == "import-disque" {
		code = ImportDisque(server.Build{}, args[1:], &out, &errOut)
	} else {
		code = Import(args[1:], &out, &errOut)
	}
	return code, out.String(), errOut.String()
}
