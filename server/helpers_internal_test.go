package server

import "time"

// waitFor is the longest time that a test waits for a condition. It checks the condition every pollEvery.
const (
	waitFor   = 30 * time.Second
	pollEvery = time.Millisecond
)
