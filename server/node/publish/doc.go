// Package publish passes published messages on to the other nodes, and knows how many subscribers they have. It touches no job.
//
//	publish.go   the messages (PUBLISH); read it first
//	counts.go    the numbers of subscribers (SUBSCRIBERS)
//
// Only the links take locks under those of this package.
package publish
