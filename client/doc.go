// Package client adds jobs to Disqo and runs workers that do them. It uses go-redis for its connections.
//
// A program adds jobs with [Client.Add]. A [Worker] gets them, calls a function for each, and tells the broker how it
// ended. Both change to another node of the cluster when one is gone.
//
// The package follows docs/reference/client-contract.md. To read the code, start with handler.go for the life of a job, with
// run.go for that of a worker, and with failover.go for the choice of a node.
package client
