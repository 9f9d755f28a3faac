// Package top is the command `disqo top`. It shows a broker, its nodes and its queues on a terminal, or prints them
// once as plain text.
//
// It gets everything with INFO, CLUSTER NODES, QSCAN and QSTAT, like any other client. sample.go asks the broker,
// cluster.go has what differs for the whole cluster, failures.go finds the queues that fail,
// memory.go shows how full the node is,
// rows.go computes rates, columns.go chooses what fits, display.go and tables.go draw lines, screen.go writes them to
// the terminal. Start with watch.go.
//
// Text from a broker can contain control characters. Only line.render writes text to a terminal, and it escapes them.
package top
