package recovery

// The tests run whole nodes, so they are outside of the package. This file shows them what else they need.

const (
	AskAgainMax = askAgainMax
	PurgeBatch  = purgeBatch
	TakeoverMax = takeoverMax
)
