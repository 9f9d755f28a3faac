// Package taskname lets package task tell package client which task a job runs, without adding to the API of either.
package taskname

// Set names the task of a *client.Job. Only the name of a registered task becomes a label of metrics. Package client provides the
// function.
var Set func(job any, name string, registered bool)
