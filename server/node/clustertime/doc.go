// Package clustertime compares the node's clocks with those of its peers (CLOCK), and tells the cluster's time. Package skew does the
// arithmetic. Read Time.Compare first. Only the links take locks under Time.mu.
package clustertime
