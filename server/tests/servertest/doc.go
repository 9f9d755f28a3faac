// Package servertest helps to test brokers. It starts them in this process (Start) or in their own process (Exec), and
// sends them commands as raw RESP (Client). The brokers have four threads. Only tests import the package.
// Start with inprocess.go and client.go.
package servertest
