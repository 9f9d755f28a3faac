// Package cron reads the expressions that say when a schedule runs, and finds the times that they mean.
//
// A line means what crontab(5) says. The calendar arithmetic is that of a library. This package decides what is
// accepted, words the errors, and shares time zones.
//
// Read the files in this order:
//
//	times.go     what an expression means, and its next time
//	parse.go     from what people type to that meaning
//	fields.go    the five or six fields of a line
//	interval.go  the duration after @every
//	zones.go     time zones by name
//	local.go     the time zone of a node, in a form that other nodes can load
//	spell.go     the plainest expression for a meaning
//	legacy.go    how to read the expressions that earlier versions have stored
package cron
