package ask

// The tests run whole nodes, so they are outside of the package. This file shows them what else they need.

func (a *Asker) OnQuestion(do func(*Question) bool) { a.onQuestion = do }
