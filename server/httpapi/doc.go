// Package httpapi is the HTTP interface of a broker: health checks, metrics, jobs as JSON, the protocol of RestMQ, and
// a dashboard. It opens no sockets. Package server does that, and package backend implements [Broker].
//
// Read in this order:
//
//	broker.go       Broker: what the server provides
//	handler.go      New: which handler serves which path
//	access.go       who may use it
//	routes.go       the paths under /v1, also for OpenAPI (openapi.go); parameters.go checks their queries
//	gateway.go      turns requests into commands and replies into JSON; errors.go, json.go and charset.go help
//	produce.go      add jobs
//	consume.go      get jobs; ack.go acknowledges them
//	jobs.go         one job; bulk.go, queues.go, schedules.go, workers.go and admin.go have the other paths
//	settings.go     settings, quotas and groups of queues; settings_json.go has the options of QSET as JSON
//	scan.go         lists and searches; queues_largest.go sorts the queues by memory
//	tasks.go        the name of a job's task, and the counts of a batch; raw_fields.go finds them in the body
//	cluster.go      cluster=true, and nodes that do not answer
//	metrics.go      the metrics for Prometheus
//	broadcaster.go  events for the dashboard; event_frames.go has their JSON, scope.go limits them to a user's queues
//	tracker.go      the rates and samples in these events; history.go keeps them for a day
//	expiries.go     remembers for these events in which queues jobs have expired
//	restmq.go       the protocol of RestMQ; restmq_commands.go has its JSON, restmq_readers.go its streams and WebSockets
//
// # Add a metric
//
// Add a row to the table in metrics.go. If the number is not in [Stats] yet, add a field to it in stats.go, and set
// the field in backend/broker.go. Then consider whether docs/grafana.json or docs/alerts.yml
// should use it.
//
// # Add a path
//
// Add a row to the table in routes.go, and write its handler. OpenAPI describes the path from the same row. The schemas that the
// row names are in openapi_components.json, and a new field of an answer belongs there too. Then call the operation in
// openapi_integration_test.go, and run
//
//	go test -tags integration ./server/httpapi -run OpenAPI
package httpapi
