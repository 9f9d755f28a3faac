// Package sortedsets has the commands of Redis for sorted sets, with the replies and errors of Redis 7.0. A sorted set is a queue, and its
// members are queued jobs with a score. Package lists has the pops and the commands for keys, which both types share.
//
// Read add.go first. members.go has the commands that name members, and ranges.go those that select them by rank or score.
package sortedsets
