// Package jobs has the commands that add, deliver, acknowledge, change and inspect jobs.
//
// Read addjob.go, getjob.go and ack.go first. The files with "cluster" in their names have the CLUSTER forms.
package jobs
