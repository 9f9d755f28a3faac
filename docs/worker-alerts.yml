# Prometheus alerts for the workers of Go, Python and Node.js. docs/operate/alerts.md has the steps for each.
# Scrape each worker under a job name that does not begin with disqo, because alerts.yml takes such targets for brokers.
groups:
  - name: disqo-workers
    rules:
      # The alert outlasts a restart, which clears the gauge but not the cause. Python's supervisor
      # can replace a process between two scrapes, so its counter is needed too.
      - alert: DisqoWorkerHasStuckHandlers
        expr: |
          group by (job, instance) (
            max_over_time(disqo_worker_handlers_stuck[15m]) > 0
            or
            increase(disqo_worker_restarts_total{reason="stuck"}[15m]) > 0
          )
        labels: {severity: warning}
        annotations:
          summary: "Tasks at {{ $labels.instance }} have kept running after their time limit"
          description: "The worker's log names the tasks and their jobs. Give their calls a timeout, or let them react to cancellation."
      # A liveness probe has two minutes to restart the worker.
      - alert: DisqoWorkerCannotWork
        expr: disqo_worker_handlers_stuck >= (disqo_worker_handlers > 0)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "All handlers of {{ $labels.instance }} are stuck"
          description: "It takes no more jobs. Read the names of the stuck tasks at its /healthz, and restart it."
      - alert: DisqoWorkerCrashes
        expr: increase(disqo_worker_restarts_total{reason="crash"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Worker processes at {{ $labels.instance }} have crashed"
          description: "The supervisor's log has the exit status or the signal. SIGKILL usually means that memory ran out."
