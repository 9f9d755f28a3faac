// Package rules reads the settings of QSET and of the directive queue, and finds those of a queue. store/rules.go applies them.
//
//	options.go  the words, and which of them contradict each other
//	book.go     patterns, and which one is the most specific
package rules
