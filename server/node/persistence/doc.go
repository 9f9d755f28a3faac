// Package persistence owns the life of a node's AOF: it loads it, switches it on and off, keeps it small, and writes it again if its
// files were changed. Package shards appends to it, and package aof knows the files.
//
//	aof.go          switch the AOF on and off; read it first
//	generation.go   one AOF, from its start to its end
//	load.go         load it at the start
//	place.go        where its files are before that
//	compactor.go    when old parts are rewritten and deleted
//	rewrite.go      how they are rewritten
//	thin.go         drop the garbage behind a backlog
//	draining.go     wait for a backlog that is about to end
//	pacer.go        share one processor with the clients
//	guard.go        notice that another program has changed the files
//	time.go         the time in the AOF
//	info.go         statistics
//
// AOF.mu is taken before the gates of the shards. compactor.mu is never held together with the lock of a shard.
package persistence
