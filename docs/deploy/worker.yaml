# Workers for the tasks of a Python application, beside the brokers of kubernetes.yaml. See docs/deploy/README.md.
# Change the image, the command, the URL and the sizes, then: kubectl apply -f worker.yaml
apiVersion: v1
kind: Secret
metadata:
  name: disqo-worker
  labels: {app: disqo-worker}
type: Opaque
stringData:
  url: disqo://:change-me@disqo:7711
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: disqo-worker
  labels: {app: disqo-worker}
spec:
  # There is no replicas here, so that kubectl apply does not undo kubectl scale or an autoscaler.
  selector:
    matchLabels: {app: disqo-worker}
  # An old pod stops only when a new one has passed its startup probe.
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}
  template:
    metadata:
      labels: {app: disqo-worker}
      # For a Prometheus that discovers pods by these annotations. A PodMonitor selects the port http instead.
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8000"
        prometheus.io/path: /metrics
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # At least 20 seconds more than --stop-time. Otherwise the worker may be killed before it has given its jobs back.
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: worker
          image: shop # yours, with the module shop in its working directory
          # Do not wrap this in a shell, which would not pass SIGTERM on.
          command: [python, -m, disqo, "shop:app"]
          args:
            - --processes=2
            - --handlers=10
            - --time-limit=300
            - --stop-time=60
            - --max-memory=400mb
            - --log-outcomes
            - --http=:8000
          env:
            - name: DISQO_URL
              valueFrom:
                secretKeyRef: {name: disqo-worker, key: url}
            - {name: PYTHONUNBUFFERED, value: "1"}
          ports:
            - {name: http, containerPort: 8000}
          # The application has five minutes to load.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          # It fails if the worker cannot work any more, but not while the broker is away.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # At the memory limit, Kubernetes kills all processes of the container. While processes are replaced, there
          # can be twice as many, so allow 2 x --processes x --max-memory, and at least 256 MiB more.
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
