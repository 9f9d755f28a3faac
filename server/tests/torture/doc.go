// Package torture tests that hostile or broken clients and peers do no harm to a broker. To run one test:
//
//	go test -tags torture ./server/tests/torture -run TestSlowloris -v
//
// The tests measure delays and processor time, so they need the machine for themselves. The build tag keeps them out of
// go test ./..., which runs several packages at a time.
//
// These are the promises:
//
//   - No input crashes the broker.
//   - Its processor time is in proportion to the bytes that it receives, and its memory stays within the limits.
//   - Clients that do not read, do not write, or send one byte per second do not slow down the others.
//   - A client that disconnects before it has received a job does not lose the job.
//   - When a client has gone, nothing of it remains: no file descriptor, goroutine, blocked consumer or memory.
//
// The package has only tests. They run on Linux, with the broker in its own process. They read its memory, processor
// time and open files in /proc, and log them with -v. Tests that measure under load run one after the other. Tests that
// mostly wait run at the same time. TORTURE_PROCS=1 gives the broker one processor.
//
// Package server/resp tests the grammar of the protocol, package server tests what the commands do, and bench/torture
// measures speed.
package torture
