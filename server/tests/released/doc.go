// Package released tests that this version keeps the promises of the latest release, which it builds from the Git history:
//
//	interface_test.go  commands, directives, options, exit codes, HTTP routes and metrics
//	exports_test.go    the names of the Go packages
//	packages_test.go   the names of the other packages, and programs that were written for the release
//	upgrade_test.go    a rolling upgrade under load, and the way back
//	majority_test.go   the same with dead members, and with the majority rule of the release
//	mixed_test.go      clusters with nodes of both versions
//	stored_test.go     clusters that older releases have stored; package durable has the files, and opens the other data
//
// It also tests the scripts of a release, and that the archives contain all licences. All tests have the build tag integration.
//
// # The record
//
// The lists in testdata/record have one line for each fact that the manual of the release names, such as a command and its reply, or
// a parameter of a method. Of an error only the code is recorded. New things may be added, but no fact may disappear or change. Only a
// reply to a command with FULL may be longer, and ACL CAT may list more items.
//
// If you change a fact on purpose, write its new value and then the reason after "#". The value (removed) says that the fact must
// be gone, and * stands for any value.
//
// # After a release
//
// Set the constant release to its commit. Append that commit to releases in package durable, which has its data, and in
// cmd/disqo-outbox, which has its tables. Add what is new to the probes and to testdata/programs. Then replace the record:
//
//	git worktree add /tmp/release <commit>
//	rm -r /tmp/release/server/tests/released
//	cp -r server/tests/released /tmp/release/server/tests/
//	(cd /tmp/release && go test -tags integration ./server/tests/released -run 'Interface|Exports' -record)
//	cp /tmp/release/server/tests/released/testdata/record/* server/tests/released/testdata/record/
//
// Delete the lines that the manual of the release does not name, and those that depend on timing, such as the entries of the slow log.
package released
