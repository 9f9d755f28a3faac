// Package clustered tests clusters of brokers through their clients: copies, acknowledgements, nodes that leave, stop,
// freeze or are disconnected, and the protection of the traffic between nodes. To run one test:
//
//	go test -tags integration ./server/tests/clustered -run TestCopiesAreMade -v
//
// Most tests depend on real time, so only those in basics_test.go run without the tag.
//
// Start with helpers_test.go, which has the type testCluster, and proxy_test.go, which can disconnect nodes.
package clustered
