// Package storetest is the harness for the tests of the store's layers. Time is virtual, and the harness verifies the invariants as it goes.
//
// A [Shard] is one shard with a clock. A [LoggedShard] also keeps its records, and can restart from them. A [Mesh] is a cluster
// whose nodes have one shard each. For whole nodes with random commands and faults, see server/tests/sim.
//
// The harness imports all layers. So a test that uses it belongs to an external test package, and gets private names from export_test.go.
package storetest
