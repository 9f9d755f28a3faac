// Package clustered tests clusters of whole brokers through their clients: copies, acknowledgements, nodes that leave, stop,
// crash or are cut off, and the protection of the traffic between nodes. All its tests run in virtual time; see servertest.Virtual.
// Package processes has those that need signals or the kernel's sockets.
//
// Start with helpers_test.go, which has the type testCluster, and faults_test.go, which cuts links and restarts nodes.
package clustered
