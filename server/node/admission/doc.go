// Package admission decides whether a change may take memory or disk space. Read Gate.Admit first.
//
// The limits are parts of maxmemory:
//
//	65%  the largest queues get no new jobs; see shares.go
//	75%  no queue gets new jobs
//	90%  the reserve for accepted work ends; but see handovers.go
//	95%  commands such as SCHEDULE are refused
//
// Only the AOF knows whether a record fits, so Shards.Apply reserves the disk space. The Class of a change says which space it may use.
//
// leftovers.go admits moves and replacements while a peer does not answer. state.go reports what the node refuses, and why.
package admission
