// Package newjob describes a new job for ADDJOB, schedules and pushes: it parses the options and applies the queue's
// defaults.
//
// Read [Request.Parse] first.
package newjob
