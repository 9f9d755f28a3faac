// Package load is a benchmark: it puts load on a job queue and measures rates and latencies. It is not part of the
// product.
//
// It works with brokers that know Disque's commands, with Redis lists and streams, with beanstalkd and with NATS
// JetStream. Each job is added, fetched and acknowledged.
//
// The load generator must not become the bottleneck. One goroutine on one thread therefore serves all connections, and
// it allocates no memory for a job. Start with engine.go.
//
//	protocol   requests and replies of one kind of queue
//	client     one connection: a producer, a consumer, or an idle one
//	engine     all connections during one phase
//	poller     the sockets: epoll, or one goroutine for each socket
//
// The generator checks every job. It returns an error if a job comes twice, has a wrong body, or does not come.
package load
