// Package queues has the commands that inspect, pause and purge queues, and those for their settings.
//
// Read queues.go first. settings.go has QSET and its relatives; the settings themselves are in package rules.
package queues
