// Package record owns the format of the records that a shard writes to the AOF. Package aof frames and stores them.
//
// A record says what is true now, not what has changed, so reading it twice does no harm. Released versions refuse a record
// with an unknown first byte, but skip an unknown note. So anything new must be a note.
//
// Read format.go first, then note.go. Numbers are little-endian, and the comments give sizes in bytes.
package record
