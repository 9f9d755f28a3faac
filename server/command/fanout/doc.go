// Package fanout has what the CLUSTER forms of commands share: the records that nodes exchange, and finding the owners of
// jobs. A session.FanOut carries the requests.
//
// Read records.go first, then locate.go.
package fanout
