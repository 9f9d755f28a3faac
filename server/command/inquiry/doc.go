// Package inquiry has what the CLUSTER forms of commands share: the records that nodes exchange, and finding the owners of
// jobs. A session.Inquiry carries the requests.
//
// Read records.go first, then locate.go.
package inquiry
