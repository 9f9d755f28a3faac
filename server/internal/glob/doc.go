// Package glob matches names with glob patterns in the same way as Redis:
//
//	?       one character
//	*       any characters, or none
//	[a-c]   one of these characters; [^a-c] one of the others
//	\x      the character x
//
// The patterns of users for queues are matched by github.com/tidwall/match, which does not know [a-c].
//
// Read glob.go first.
package glob
