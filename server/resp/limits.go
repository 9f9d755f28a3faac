package resp

// Limits of the protocol itself, which no configuration can exceed. They are the same as Disque's.
const (
	// ProtoMaxBulk is the longest bulk that a client can declare, in bytes.
	ProtoMaxBulk = 512 << 20
	// ProtoMaxArgs is the highest number of arguments that a client can declare.
	ProtoMaxArgs = 1 << 20
	// ProtoMaxHeader is the longest "*N" or "$N" line in bytes. Valid lines have at most 20 bytes. The limit is higher
	// so that a moderately long line gets the error for an invalid number, which says more.
	ProtoMaxHeader = 64 << 10
)

// Limits are what one client may send. Every size must be positive. Sizes are in bytes. [Decoder.Next] reads them each
// time, so they can change between two commands, for example after AUTH or CONFIG SET.
type Limits struct {
	// MaxArgs is the highest number of arguments of one command, including its name. More arguments close the
	// connection.
	MaxArgs int
	// MaxBulk is the length of the longest argument. A command with a longer one is skipped, and the connection stays
	// open.
	MaxBulk int64
	// MaxInline is the length of the longest inline command without its LF. A longer one closes the connection.
	MaxInline int
	// MaxCommand is the length of the longest multibulk command with its headers. A longer one is skipped, and the
	// connection stays open. It limits the size of the buffer, so it should be large enough for MaxBulk and for MaxArgs
	// job IDs.
	MaxCommand int64

	// MessageCommand is the name of PUBLISH, or "". Its message is no job, so it may have MaxMessage bytes even if
	// MaxBulk is less. Then MaxCommand grows by as much.
	MessageCommand string
	MaxMessage     int64

	// ReasonCommands are the names of the commands that report a failure. A reason is no job either, so only MaxCommand limits them.
	ReasonCommands []string

	// Unauthenticated is true if a password is required and the client has not sent it yet. Then the next two limits
	// apply, so that unknown clients cannot use much memory.
	Unauthenticated bool
	// UnauthArgs is the highest number of arguments of one command before AUTH. More arguments close the connection.
	UnauthArgs int
	// UnauthBulk is the length of the longest argument before AUTH. A longer one closes the connection.
	UnauthBulk int64
}

// DefaultLimits returns the limits of an authenticated client if nothing is configured.
func DefaultLimits() Limits {
	return Limits{
		MaxArgs:    65536,
		MaxBulk:    4 << 20,
		MaxInline:  64 << 10,
		MaxCommand: 5 << 20, // a job of MaxBulk with its options, or 65,536 job IDs (3.1 MB)
		UnauthArgs: 10,
		UnauthBulk: 16 << 10,
	}
}

// checkCount returns an error if a command may not have n arguments. The error closes the connection.
func (l *Limits) checkCount(n int64) error {
	switch {
	case n > ProtoMaxArgs:
		return errCount
	case l.Unauthenticated && n > int64(l.UnauthArgs):
		return errUnauthCount
	case n > int64(l.MaxArgs):
		return errTooManyArgs(n, l.MaxArgs)
	}
	return nil
}

// checkBulk returns an error if an argument may not have n bytes and the connection must be closed. See checkSize for
// arguments that are only skipped.
func (l *Limits) checkBulk(n int64) error {
	switch {
	case n < 0 || n > ProtoMaxBulk:
		return errBulk
	case l.Unauthenticated && n > l.UnauthBulk:
		return errUnauthBulk
	}
	return nil
}

// checkSize returns an error if a command must be skipped because it is too large. n is the length of the current
// argument, total the length of the command up to its end.
func (l *Limits) checkSize(n, total int64) *TooLargeError {
	switch {
	case n > l.MaxBulk:
		return &TooLargeError{Size: n, Limit: l.MaxBulk}
	case total > l.MaxCommand:
		return &TooLargeError{Size: total, Limit: l.MaxCommand, Whole: true}
	}
	return nil
}

// checkMessage applies the limits of MessageCommand to a command that exceeds the ordinary ones.
func (l *Limits) checkMessage(n, total int64) *TooLargeError {
	switch limit := l.MaxCommand + l.MaxMessage; {
	case n > l.MaxMessage:
		return &TooLargeError{Size: n, Limit: l.MaxMessage, Message: true}
	case total > limit:
		return &TooLargeError{Size: total, Limit: limit, Whole: true}
	}
	return nil
}
