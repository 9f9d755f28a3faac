# Three nodes of Disqo, see docs/deploy/README.md. Change the image, the secrets
# and the sizes, then: kubectl apply -f kubernetes.yaml
apiVersion: v1
kind: Secret
metadata:
  name: disqo
  labels: {app: disqo}
type: Opaque
stringData:
  # disqo.conf includes this file, which keeps the secrets out of the arguments and the environment.
  secret.conf: |
    requirepass change-me
    cluster-secret change-me-too
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: disqo
  labels: {app: disqo}
data:
  disqo.conf: |
    include secret.conf
    dir /data
    port 7711
    http-port 8711
    # For clients of Redis Sentinel. It needs no password unless secret.conf has a sentinel-pass.
    sentinel-port 26379
    appendonly yes
    maxmemory 1gb
    # Set no shutdown-delay. The preStop hook waits for the Services to drop the pod.
    shutdown-timeout 10
    # This name resolves to the addresses of all pods.
    join disqo-nodes
---
# The nodes find each other through this Service. It includes pods that are not ready,
# because a node is ready only when it has found the others.
apiVersion: v1
kind: Service
metadata:
  name: disqo-nodes
  labels: {app: disqo}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: disqo}
  ports:
    - {name: clients, port: 7711, targetPort: clients}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    - {name: bus, port: 17711, targetPort: bus}
    - {name: gossip, port: 17711, targetPort: gossip, protocol: UDP}
---
# Clients use this Service, which has only the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: disqo
  labels: {app: disqo}
spec:
  selector: {app: disqo}
  ports:
    - {name: clients, port: 7711, targetPort: clients}
    - {name: http, port: 8711, targetPort: http}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
# Evictions, as by kubectl drain, take one pod at a time. Rolling updates ignore this budget.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: disqo
  labels: {app: disqo}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: disqo}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: disqo
  labels: {app: disqo}
spec:
  serviceName: disqo-nodes
  replicas: 3
  # All pods start at once. An update replaces one pod and waits until it is ready.
  # A pod is ready when it has the copies that it missed.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: disqo}
  template:
    metadata:
      labels: {app: disqo}
    spec:
      # Each pod gets its own machine, so that one failure cannot take several copies of a job.
      # With fewer than three machines, use preferredDuringSchedulingIgnoredDuringExecution.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: disqo}
      # One pod in each zone. ScheduleAnyway also works on machines without a zone. If
      # all have one, use DoNotSchedule, because a volume ties its pod to its first zone.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: disqo}
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A stop usually takes seconds. At most, it needs five minutes for preStop, ten for a
      # command on a very long list, and twice shutdown-timeout.
      terminationGracePeriodSeconds: 960
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: disqo
          image: disqo # yours: docker build -t registry.example/disqo .
          command: ["/disqo", "/etc/disqo/disqo.conf", "--zone", "$(ZONE)"]
          # Since 1.35, Kubernetes copies this label from the machine to the pod. Before
          # that it is empty, and the node has no zone: see README.md.
          env:
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
          ports:
            - {name: clients, containerPort: 7711}
            - {name: http, containerPort: 8711}
            - {name: sentinel, containerPort: 26379}
            - {name: bus, containerPort: 17711}
            - {name: gossip, containerPort: 17711, protocol: UDP}
          # A node is alive while it loads its jobs, and ready when it has caught up. It stays
          # ready with a full disk or memory, as consumers free them. Neither probe needs the
          # password, and both are answered however many clients there are.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30 # a node that hangs cannot pass preStop
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # The pod stops when the cluster can do without it. This is not a readiness probe,
          # because one dead node would then make all pods unready. The hook needs no password.
          lifecycle:
            preStop:
              exec: {command: ["/disqo", "--prestop", "/etc/disqo/disqo.conf"]}
          resources:
            requests: {cpu: 500m, memory: 1536Mi} # 1.25 times maxmemory, plus 256 MiB
            limits: {memory: 1792Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/disqo, readOnly: true}
      volumes:
        - name: config # disqo.conf and secret.conf, side by side
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: disqo}
              - secret: {name: disqo}
  # The volume holds the node's identity and its append-only file. Allow three times
  # maxmemory, plus four times aof-segment-size.
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {app: disqo}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 4Gi}
