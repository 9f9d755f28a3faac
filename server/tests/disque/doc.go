// Package disque tests that Disqo behaves like Disque. The tests start clusters of seven processes, and check what
// Disque's own test suite checks. Each TestUnit has the number and the subject of a file in that suite. TestTranscript
// compares the replies of three nodes with the recorded replies of Disque. To run one test:
//
//	go test -tags integration ./server/tests/disque -run TestUnit05Acknowledgements -v
//
// To test another program, set DISQO_TEST_SERVER to its path. With the path of a disque-server this shows that the
// tests expect nothing that Disque does not do.
package disque
