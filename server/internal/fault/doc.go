// Package fault turns errors into error replies, and has the texts that several commands share.
//
// Read [Reply] and [Of] first.
package fault
