// Package ask carries a request to other nodes, and their answers back, for the commands about the whole cluster. It owns the open
// requests, and touches no job. Read Asker.Ask first.
package ask
