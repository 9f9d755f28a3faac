// Package compare is a benchmark: it compares brokers on one machine. It is not part of the product. It can measure
// disqo, Disque, Redis lists and streams, beanstalkd, and NATS JetStream.
//
// The speed of a machine changes over time, so figures of different runs cannot be compared. Each measurement uses a
// new process. The systems are measured in turns, and a ratio compares measurements that follow each other. A report
// has the median, the lowest and the highest value.
//
// Start with compare.go.
//
//	kinds       the kinds of systems, and how to start them
//	broker      the processes of one system
//	clusters    how they form a cluster
//	throughput  jobs per second, processor time and latency of each phase
//	memory      resident bytes per stored job
//	delivery    time until a waiting consumer has a job
//	recovery    time to load a log after a kill
//	growth      costs of a job when many jobs are stored
//	breadth     speed with many queues, connections or groups
//	scale       the cost of each command of Disqo at ten times the size
//	events      how long other clients wait while something happens to a large backlog
//	transfer    the rates of disqo export and disqo import
//	redis       throughput of versions of Disqo and of Redis, in fixed setups
package compare
