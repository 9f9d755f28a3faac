# Scales the Deployment of worker.yaml with its queues. It needs KEDA, and a Prometheus that scrapes each broker once.
# docs/deploy/README.md explains the query. Change the address and the queues, then: kubectl apply -f worker-autoscaling.yaml
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: disqo-worker
  labels: {app: disqo-worker}
spec:
  scaleTargetRef: {name: disqo-worker}
  # With 0, the first job after a quiet time waits for a scrape, a poll and the start of a pod.
  minReplicaCount: 0
  maxReplicaCount: 10
  pollingInterval: 15
  # The last pod stops when there has been no job for this many seconds.
  cooldownPeriod: 300
  # For when Prometheus is down, or the query has no result.
  fallback: {failureThreshold: 3, replicas: 2}
  triggers:
    - type: prometheus
      metricType: AverageValue
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        # Jobs for each pod: --processes times --handlers.
        threshold: "20"
        # No result means that the number of jobs is unknown, not that it is 0.
        ignoreNullValues: "false"
        query: |
          sum(
            disqo_queue_cluster_jobs{queue=~"default|mail",state="active"}
            or
            disqo_queue_jobs{queue=~"default|mail",state="queued"}
            unless ignoring (state, direction) disqo_queue_paused{direction="out"} == 1
          )
          or max(disqo_queues_not_listed) == 0
