// Package rules reads the settings of QSET and of the directive queue, and finds those of a queue. store/internal/queues/rules.go applies them.
//
//	options.go  the words, and which of them contradict each other
//	book.go     the settings of all patterns, and their entries in the replicated table
//	pattern.go  what a pattern matches, and which one is the most specific
//	hidden.go   which settings of a wider pattern do not apply
package rules
