// Package aof is the append-only file (AOF): a durable sequence of records, in segments. It does not know what a job is.
//
// Open and Begin return a Log. Append takes records, Commit waits until they are on the disk, Drop removes the
// oldest segments, and Scan reads everything back.
//
// Read DESIGN.md first: it has the format, what is assumed of the disk, and what a crash can leave. Then read
// the files in this order:
//
//	options.go          all settings of an AOF
//	format.go           segment headers, batch headers and records as bytes
//	log.go              the Log type, its locks, and its state
//	append.go           records go into the buffer
//	commit.go           waiting until records are written or durable
//	token.go            who may write to the head
//	write.go, sync.go   the buffer becomes a batch on the disk
//	rotate.go           a full segment is sealed, and the next one becomes the head
//	drop.go             old segments are removed; a new epoch replaces an old one
//	thin.go             a sealed segment loses the records that are not needed
//	syncer.go           the goroutine that writes and syncs in the background
//	spares.go           the goroutine that makes segments ahead (segment.go makes one)
//	reserve.go          who may append when space is short (capacity.go has the sizes)
//	nospace.go          what happens if a write finds the disk full
//	stall.go            finding out that the disk does not respond
//	verify.go           finding out that another program has changed the files
//	open.go, resume.go  opening an AOF and continuing it
//	stop.go             closing, switching off, abandoning
//	scan.go             reading an AOF
//	discovery.go        which files are the AOF (epoch.go checks that none is missing)
//	contents.go         reading one segment; corruption or a torn end (reader.go reads the bytes)
//	cut.go, missing.go  files that were cut short; an AOF that is gone or in another directory
//	backup.go           a copy of the AOF while it is in use
//	repair.go           a new AOF from a damaged one (salvage*.go find what can still be read)
//	aside.go            where the files of a damaged AOF are kept
//	fs.go, os.go        the file system; memfs has one for tests that can lose power
//
// This package and those below it are not a library: any release may change them. Programs use package client.
package aof
