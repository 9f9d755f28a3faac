// Package audit logs the commands that delete in bulk, pause or reconfigure: who sent them, and what they replied.
//
// rules.go says which commands these are, and hides their secrets. log.go writes the lines and limits their rate.
package audit
