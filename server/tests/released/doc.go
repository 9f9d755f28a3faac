// Package released tests that everything that programs and users can rely on since a release still works the same: the
// broker's interface (TestInterface), what the client packages export (TestExports), the released client packages
// (TestClientPackages), a rolling upgrade (TestUpgrade), clusters with released nodes (TestMixedCluster), stored tasks
// (TestStoredBatch), and the refusal of nodes before oldestPeer (TestSkippedRelease).
// It also tests that the archives contain all licences.
// All tests have the build tag integration. Most need the Git history or other languages.
//
// testdata has a folder for each release. Its lists have one line for each fact: a command and its reply, a directive
// and its default, an option, an exit code, an HTTP path and its fields, a metric, a parameter of a client's method. A
// list leaves out what an earlier release's list has. New things may be added, but no fact may disappear or change, with
// these exceptions: an error may have more text at its end, a reply to a command with FULL may be longer, and ACL CAT
// may list more items. If a fact was changed on purpose, its line has the reason after "#". The value * stands for
// any value.
//
// To add a release, append its commit to releases here, in package durable, which has its data, and in cmd/disqo-outbox, which
// has its tables. Probe what is new in it, and add a program to releasedPrograms. Then write its lists:
//
//	git worktree add /tmp/release <commit>
//	cp -r server/tests/{released,servertest,threads} /tmp/release/server/tests/
//	(cd /tmp/release && go test -tags integration ./server/tests/released -run 'Interface|Exports' -record)
//	cp -r /tmp/release/server/tests/released/testdata/<commit> server/tests/released/testdata/
//
// Delete the lines that depend on timing, such as the entries of the slow log and of the history, and the counts of queues.
package released
