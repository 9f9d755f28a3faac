package resp

import "fmt"

// ProtocolError says that the rest of the stream cannot be understood. The caller sends "-ERR " + Error() and closes
// the connection.
type ProtocolError struct{ text string }

// Error returns one line of printable text. It shows at most one byte of the input.
func (e *ProtocolError) Error() string { return e.text }

// TooLargeError says that a valid command was skipped because it is too large. The caller sends "-ERR " + Error() as
// the reply, and the connection stays open.
type TooLargeError struct {
	Size  int64 // bytes of the first argument that is too long, or of the whole command
	Limit int64 // Limits.MaxBulk, or Limits.MaxCommand
	Whole bool  // the whole command is too long, not one of its arguments

	Message bool // the argument is the message of Limits.MessageCommand, and Limit is Limits.MaxMessage
}

// Error returns the size and the limit. For a job, it also names the directive that sets the limit.
func (e *TooLargeError) Error() string {
	if e.Whole {
		return fmt.Sprintf("command of %d bytes exceeds the limit of %d", e.Size, e.Limit)
	}
	if e.Message {
		return fmt.Sprintf("a message has at most %d bytes, and this one has %d", e.Limit, e.Size)
	}
	return fmt.Sprintf("job of %d bytes exceeds max-job-size %d", e.Size, e.Limit)
}

// These are Disque's texts. Exceptions: Disque does not check for errCRLF; the texts about unauthenticated clients are
// from Redis; errMismatch is ours.
var (
	errInline      = &ProtocolError{"Protocol error: too big inline request"}
	errQuotes      = &ProtocolError{"Protocol error: unbalanced quotes in request"}
	errCount       = &ProtocolError{"Protocol error: invalid multibulk length"}
	errCountLine   = &ProtocolError{"Protocol error: too big mbulk count string"}
	errBulk        = &ProtocolError{"Protocol error: invalid bulk length"}
	errBulkLine    = &ProtocolError{"Protocol error: too big bulk count string"}
	errCRLF        = &ProtocolError{"Protocol error: expected CRLF after bulk"}
	errUnauthCount = &ProtocolError{"Protocol error: unauthenticated multibulk length"}
	errUnauthBulk  = &ProtocolError{"Protocol error: unauthenticated bulk length"}

	// errMismatch means that redcon parsed a valid command differently than we did. That would be a bug in one of them.
	// Closing the connection is safer than trusting either.
	errMismatch = &ProtocolError{"Protocol error: malformed command"}
)

func errTooManyArgs(n int64, limit int) error {
	return &ProtocolError{fmt.Sprintf("Protocol error: too many arguments (%d), the limit is %d (max-arguments)", n, limit)}
}

// errNotBulk shows the byte in printable form.
func errNotBulk(got byte) error {
	shown := fmt.Sprintf("%c", got)
	if !isPrintable(got) {
		shown = fmt.Sprintf(`\x%02x`, got)
	}
	return &ProtocolError{"Protocol error: expected '$', got '" + shown + "'"}
}
