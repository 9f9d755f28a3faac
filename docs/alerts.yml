# Prometheus alerts for Disqo. docs/operate/alerts.md has the steps for each.
# prometheus.yml needs:
#
#     scrape_configs:
#       - job_name: disqo
#         static_configs:
#           - targets: [10.0.0.1:8711, 10.0.0.2:8711, 10.0.0.3:8711]
#     rule_files: [alerts.yml]
#
# The rules find the nodes of a cluster by the label `job`, so give each cluster its own
# job_name that begins with disqo, such as disqo-shop.
groups:
  - name: disqo
    rules:
      - alert: DisqoDown
        expr: up{job=~"disqo.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Its jobs are delivered by the nodes that have copies; jobs with REPLICATE 1 wait for it."
      - alert: DisqoSick
        expr: disqo_sick == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} runs, but cannot work"
          description: "Its disk hangs, a firewall blocks it, it lacks a majority, or it was removed or cloned. The dashboard and health_reason in INFO say why."
      # The cause is not a label of the alert, because a new cause would restart the one-minute wait.
      - alert: DisqoRefusesJobs
        expr: max without (cause) (disqo_refuses_new_jobs) == 1 or disqo_aof_failed == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} refuses new jobs
            {{- range printf "disqo_refuses_new_jobs{job=%q,instance=%q} == 1" $labels.job $labels.instance | query }}, cause: {{ .Labels.cause }}{{ end }}
          description: "Memory or disk is full. The dashboard names the largest queues. Start workers, delete jobs, free disk space, or raise maxmemory."
      - alert: DisqoMemoryNearlyFull
        expr: |
          disqo_admission_used_bytes / (disqo_admission_limit_bytes > 0) > 0.8
          unless on (job, instance) disqo_refuses_new_jobs == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory for new jobs"
          description: "At 100 %, new jobs are refused. Start workers for the largest queues, or raise maxmemory."
      - alert: DisqoPeerLost
        expr: disqo_peer_link_up == 0 or disqo_peer_suspect == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no link to {{ $labels.peer }}"
          description: "If it does not come back, the others replace its copies. Once it is stopped for good, replace it, or send CLUSTER FORGET to any node."
      - alert: DisqoNotJoined
        expr: disqo_cluster_unjoined == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has join, but has found no other node"
          description: "It refuses jobs, or keeps them without copies. Run disqo --configcheck, and check join, cluster-secret and the firewall."
      # A rolling upgrade has 30 minutes. The nodes count together, because each one restarts.
      - alert: DisqoUnprotected
        expr: max by (job) (disqo_cluster_unprotected) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The majority rule does not protect the cluster {{ $labels.job }}"
          description: "In a network partition, both sides would run the same jobs. The dashboard and health_reason in INFO name the nodes to upgrade, start or forget."
      # A rolling restart with a new configuration has 15 minutes.
      - alert: DisqoConfigDiffers
        expr: max by (job, directive) (disqo_config_differing_peers) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The directive {{ $labels.directive }} differs between the nodes"
          description: "Set the same value on all nodes. The dashboard and the log name those that differ."
      # Workers may be connected to any node, so deliveries of all nodes count. A returned delivery
      # reached nobody, so it is subtracted, with a margin because increase() is an estimate.
      # The bindings of Celery are jobs that stay queued, and a slow RATE is not a fault.
      # Jobs that REPLACE keeps renewing stay young, so a queue that is never empty counts too.
      - alert: DisqoBacklogWithoutConsumers
        expr: |
          (
            disqo_queue_oldest_job_age_seconds{queue!~".*_kombu[.]binding[.].*"} > 600
            or
            disqo_queue_oldest_job_age_seconds{queue!~".*_kombu[.]binding[.].*"}
            and disqo_queue_oldest_job_age_seconds offset 10m
            and min_over_time(disqo_queue_oldest_job_age_seconds[10m]) > 0
          )
          unless on (job, queue)
          sum by (job, queue) (
            increase(disqo_queue_job_events_total{event="delivered"}[10m])
            or
            -1.25 * increase(disqo_queue_job_events_total{event="returned"}[10m])
          ) > 0
          unless on (job, queue) disqo_queue_waits_for{reason="rate"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.queue }} has jobs older than ten minutes, and nobody takes them"
          description: "No job was delivered for ten minutes. Are its workers running, or all busy, and is it paused? Look at QSTAT."
      # The brokers decide whether a queue is failing. They also count the jobs that wait
      # for a retry, so the alert lasts while those back off and no counter moves.
      - alert: DisqoQueueFails
        expr: max by (job, queue) (disqo_queue_failing) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Most deliveries of queue {{ $labels.queue }} fail"
          description: "The dashboard lists its retrying jobs. SHOW id FULL has the reason and the worker."
      - alert: DisqoJobsDie
        expr: increase(disqo_job_events_total{event="died"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Jobs used up their MAXTRIES, expired or were buried, at {{ $labels.instance }}"
          description: "JSCAN STATE dead lists them, SHOW id FULL has the reason; KICK puts them back."
      # The counter of the node decides, because it is always there. Those of the queues only
      # supply the name: one may be new, and so have no increase, or it may be gone again.
      - alert: DisqoJobsExpire
        expr: |
          sum by (job, queue) (
            (
              increase(disqo_queue_job_events_total{event="expired"}[15m]) > 0
              or
              max_over_time(disqo_queue_job_events_total{event="expired"}[15m]) > 0
              unless disqo_queue_job_events_total{event="expired"} offset 15m
            )
            and on (job, instance) increase(disqo_job_events_total{event="expired"}[15m]) > 0
          )
          or on (job)
          sum by (job) (increase(disqo_job_events_total{event="expired"}[15m]) > 0)
        labels: {severity: warning}
        annotations:
          summary: 'Jobs of {{ or $labels.queue "a queue that the log names" }} expired before they were done'
          description: "If the queue has ONEXPIRE dead, as ordinary queues do by default, KICK queues them again. Otherwise they are lost, and that setting saves the rest of the backlog. Then add workers. A higher TTL helps only new jobs."
      # A breaker does not show while all jobs back off, so one sample in five minutes is enough.
      - alert: DisqoBreakerOpen
        expr: max by (job, queue) (max_over_time(disqo_queue_waits_for{reason="breaker"}[5m])) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The breaker of queue {{ $labels.queue }} keeps stopping its deliveries"
          description: "Its jobs fail one after another. Repair what its workers depend on; deliveries resume after one success."
      - alert: DisqoQuotaNearlyUsed
        expr: |
          max by (job, queue) (disqo_queue_quota_used_jobs / disqo_queue_quota_jobs) >= 0.9
          or
          max by (job, queue) (disqo_queue_quota_used_bytes / disqo_queue_quota_bytes) >= 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.queue }} uses {{ $value | humanizePercentage }} of its quota"
          description: "At 100 %, new jobs are refused. Add workers, remove dead jobs, or raise MAXJOBS or MAXBYTES with QSET."
