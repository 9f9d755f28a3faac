// Package servertest helps to test brokers. It starts them in this process (Start) or in their own process (Exec), and sends them
// commands as raw RESP (Client). Within Virtual, brokers and clients use virtual time and a network in memory. The brokers have four
// threads. Only tests import the package.
//
// Start with virtual.go, inprocess.go and client.go.
package servertest
