// Package rulebook keeps the settings of queues (package rules) up to date with the replicated table, and writes them there. It has one
// file, rules.go. Its lock is taken before those of the shards and of the leader.
package rulebook
