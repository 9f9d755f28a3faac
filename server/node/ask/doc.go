// Package ask carries a request to other nodes, and their answers back, for the commands about the whole cluster. It
// touches no job. Read Asker.Ask first.
package ask
