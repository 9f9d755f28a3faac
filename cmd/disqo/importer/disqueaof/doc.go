// Package disqueaof reads the append-only file of Disque 1.0 and returns the jobs that are live at its end.
//
// The file is a sequence of commands in RESP, each an array of bulk strings:
//
//	LOADJOB <serialized job>   the node has the job
//	DELJOB <id> ...            the job is gone: acknowledged, deleted, expired, or moved to another node
//
// Disque writes nothing else: no deliveries, acknowledgements, counters or PAUSE. disque-module writes the same jobs
// through Redis, and also SELECT, ACKJOB and DEQUEUE. This package reads those too, but not the RDB preamble of files
// that the module has rewritten.
//
// The package opens no file and has no clock. The caller decides what to do with jobs whose TTL has ended, and with
// jobs that may have been delivered already.
//
// Read in this order:
//
//	log.go     Read: executes the commands
//	job.go     the layout of a serialized job
//	reader.go  splits the input into commands
package disqueaof
