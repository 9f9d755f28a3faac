// Package pace has the intervals of package client that its tests shorten. Nothing else changes them.
package pace

import "time"

var (
	// Fetch is the longest wait of a GETJOB, and so of a worker that stops.
	Fetch = 2 * time.Second

	// Wait is the longest wait of one WAITJOB. A node that hangs is noticed only after it.
	Wait = 5 * time.Second

	// Ping is the longest silence on a connection that holds jobs.
	Ping = 5 * time.Second

	// Discovery is the time after which a node is asked for the other nodes again. They are added and replaced while a client runs.
	Discovery = 10 * time.Second

	// Settings is after how long the settings of a queue are read again.
	Settings = 5 * time.Second

	// Stuck is how long after its time limit a handler counts as stuck.
	Stuck = 5 * time.Second

	// Reminder is how often a worker repeats that handlers are stuck.
	Reminder = time.Minute

	// Grace is how long a stop waits for the handlers that it has cancelled.
	Grace = 5 * time.Second

	// Hurry is the same after a second Ctrl-C.
	Hurry = time.Second
)
