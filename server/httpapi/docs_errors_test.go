package httpapi

import (
	"fmt"
	"go/ast"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// errorEntries explains each code that an error reply can begin with.
var errorEntries = map[string]struct{ meaning, advice string }{
	"BADID":      {"A job ID is malformed.", "Send the ID exactly as you received it."},
	"DENIED":     {"The node is in protected mode, or the connection began with a PROXY header.", "Set a [password](../operate/security.md), or turn off the PROXY protocol at the load balancer."},
	"ERR":        {"The syntax or a value is wrong, or exceeds a maximum. Rarely, the leader failed before it answered.", "Read the message. After a leader's failure, the command may have run."},
	"EXECABORT":  {"EXEC ran nothing, because a command after MULTI was refused or memory is full.", "Fix the cause and send the transaction again."},
	"FAILED":     {"Disqo does not support this Redis write command or script, or it failed for a reason that is specific to Disqo.", "Read the message, and see [Lists](lists.md)."},
	"INCOMPLETE": {"A node [did not answer](commands.md#when-a-node-does-not-answer), and may have jobs that the others lack.", "The message says what was done. Repeat the command when the node is back."},
	"LEAVING":    {"The node is leaving the cluster or is unhealthy. Over HTTP or after `CLIENT CAPA LEAVING`, it may also be stopping.", "Connect to another node."},
	"LOADING":    {"The node is loading its append-only file.", "Retry, or use another node."},
	"MAXLEN":     {"The queue has reached the MAXLEN of this ADDJOB, or a quota such as MAXJOBS.", "Retry when workers have caught up, or raise the quota."},
	"MISCONF":    {"The disk is full or too slow.", "Free disk space and retry. Workers can still acknowledge jobs on a full disk."},
	"NOAUTH":     {"The connection has not logged in.", "Send AUTH first."},
	"NOJOB":      {"The job is unknown, finished or dead.", "Stop renewing its lease."},
	"NOPERM":     {"The user may not use this command, queue or channel.", "Check ACL LOG and the user's [permissions](../operate/security.md)."},
	"NOPROTO":    {"HELLO named an unsupported protocol version.", "Use 2 or 3."},
	"NOQUORUM":   {"SENTINEL CKQUORUM has found that the cluster would lose its majority with another node.", "Start the nodes that are down."},
	"NOREPL":     {"Too few nodes stored a copy in time. They may be unreachable, or short of memory or disk space.", "Retry. Use UNIQUE to avoid a duplicate, because the job may have been added."},
	"NOSCHEDULE": {"No schedule has this name.", "List the names with SCHEDULES."},
	"NOTSAFE":    {"CLUSTER CANSTOP has found that it is not safe to stop a node now.", "Wait, or act on the [reason](cluster.md#the-stop-check)."},
	"OOM":        {"The memory for jobs or for clients is nearly full, or a queue exceeds its share.", "Retry later, or give the node more [memory](../operate/memory.md)."},
	"PAUSED":     {"The queue is paused for new jobs.", "Retry later, or resume it with [PAUSE](queue-commands.md#pause)."},
	"TOOLATE":    {"WORKING came after half of the job's TTL.", "Send `WORKING id:token`, or use a longer TTL."},
	"TRYAGAIN":   {"The leader is not ready, a node that is needed to find a job or check a permission does not answer, or too many acknowledgements are pending.", "Retry after a short wait. If the error persists, check CLUSTER NODES."},
	"UNBLOCKED":  {"CLIENT UNBLOCK has interrupted a waiting command.", "Send the command again if you still need it."},
	"WRONGPASS":  {"The name or password is wrong, or the user is disabled.", "Check the credentials."},
	"WRONGTYPE":  {"The key is a [sorted set](sorted-sets.md) and the command needs a queue, or the reverse.", "Use another name."},
}

var (
	// codesOnlyInRESP belong to commands that no HTTP route runs.
	codesOnlyInRESP = []string{"EXECABORT", "FAILED", "NOPROTO", "UNBLOCKED"}
	// foldersWithoutReplies are the folders of the server whose strings are not RESP errors.
	foldersWithoutReplies = []string{"../beanstalk", "../command/catalog", "../config", "../testdata", "../tests"}
	// notErrorCodes are the other upper-case words that strings begin with: commands, options and protocols.
	notErrorCodes = strings.Fields(`ACL ADDJOB AUTH BACKOFF BURST CLIENT CLUSTER CONFIG DEBUG DELETE GET GROUPMAXJOBS MAXBYTES MAXJOBS
		MAXTRIES ONEXPIRE OPTIONS ORDERED POST PROXY PSUBSCRIBE PUT SHUTDOWN SLOWLOG SUBSCRIBE TCP WORKING`)

	leadingCode = regexp.MustCompile(`^-?([A-Z]{3,}) `)
)

// docs/reference/errors.md lists exactly the error codes in the server's source, with their HTTP statuses.
func TestDocsErrors(t *testing.T) {
	t.Parallel()
	found := errorCodesInSource(t)
	for code, path := range found {
		require.NotZero(t, errorEntries[code], "a string in %s begins with %s: add it to errorEntries or notErrorCodes", path, code)
	}
	rows := []string{"\n## Error codes\n\n| code | HTTP status | meaning | what to do |\n|---|---|---|---|\n"}
	for _, code := range slices.Sorted(maps.Keys(errorEntries)) {
		require.NotEmpty(t, found[code], "the server does not send %s: remove it from errorEntries", code)
		status := strconv.Itoa(Fault(code).problem().status)
		if slices.Contains(codesOnlyInRESP, code) {
			status = ""
		}
		entry := errorEntries[code]
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %s | %s |\n", code, status, entry.meaning, entry.advice))
	}
	requireGenerated(t, "errors.md", strings.Join(rows, ""))
}

// errorCodesInSource returns the codes that the server's strings begin with, each with a file that has it.
func errorCodesInSource(t *testing.T) map[string]string {
	t.Helper()
	found := make(map[string]string)
	require.NoError(t, filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains(foldersWithoutReplies, filepath.ToSlash(path)):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		inspectSource(t, path, func(n ast.Node) bool {
			match := leadingCode.FindStringSubmatch(stringLiteral(n))
			if match != nil && !slices.Contains(notErrorCodes, match[1]) {
				found[match[1]] = path
			}
			return true
		})
		return nil
	}))
	return found
}
