package wire

// A consumer reports its progress with WORKING. The text goes to the job's owner in Command.Text, and from there to the other holders in
// Leased.

// MaxProgress is the maximum length of a progress text, in bytes.
const MaxProgress = 512

const (
	tagProgress tag = 50 + iota // Leased.Progress
)

// progress returns the progress text of a message, or nil.
func (f tagged) progress() []byte { return CutText(f.find(tagProgress), MaxProgress) }
