// Package redis copies the lists and sorted sets of a running Redis into a broker. It keeps one key at a time in memory, and never
// changes Redis.
//
// Start with [Copier] in copy.go. role.go asks the source what it is, and find.go which keys it has. keys.go reads keys at both ends,
// and write.go writes them so that an interrupted import can resume. celery.go turns priority lists into priorities.
package redis
