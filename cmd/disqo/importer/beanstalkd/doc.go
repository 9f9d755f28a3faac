// Package beanstalkd moves the jobs of a running beanstalkd into a broker. It deletes a job only after the broker has confirmed it. So
// the source has the jobs that are left, and an interrupted import needs no progress file.
//
// Start with [Mover] in move.go. source.go reads and deletes jobs through a [Conn], and target.go adds them to the broker.
package beanstalkd
