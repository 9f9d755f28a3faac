// Package absence decides whether a command for the whole cluster can answer as usual although some nodes do not answer. It can if
// all of this holds:
//
//   - All other nodes have taken over the jobs of each missing node.
//   - The last report of each missing node still holds: its process is known to have ended, or the majority rule keeps it from working alone.
//     And the nodes whose copies it has counted are still members.
//   - By that report, each job that the command concerns has more copies than nodes are missing.
//
// Each node reports the facts for this to its peers when they change (COVERAGE), so the decision needs no message.
//
//	excuse.go   the decision; read it first
//	absence.go  what this node knows about its peers
//	report.go   what it tells them
//	notice.go   how they learn of a job with few copies before its producer does
//	erasures.go deletions that a node has missed
//
// The package has one lock. It takes those of the links under it, but never that of a shard.
package absence
