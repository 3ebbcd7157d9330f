# A replicated store on three pods. docs/operating/kubernetes.md explains it, and the secret esdb-join that it needs.
apiVersion: v1
kind: ConfigMap
metadata:
  name: esdb
data:
  node.yaml: |
    # Any UUID, chosen before the first start.
    store_id: 0190d3a8-6e4b-7c1f-9a3e-0123456789ab
    store: /data/store
    key_file: /data/node.key
    listen: 0.0.0.0:7411
    metrics: 0.0.0.0:7412
    join_secret_file: /etc/esdb-join/secret
    discovery: {dns: esdb}
    # Pods share their processors, and may be throttled.
    election_timeout: 1s
    heartbeat: 100ms
---
apiVersion: v1
kind: Service
metadata:
  name: esdb
spec:
  clusterIP: None
  # No pod is ready before it has found the others.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: esdb
  # Discovery uses every port that is listed here, so the metrics are not.
  ports:
    - {name: peers, port: 7411, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: esdb
spec:
  serviceName: esdb
  # "replicas" is left to kubectl scale, so that applying this file never takes voters away.
  # The first pod cannot become ready without the others.
  podManagementPolicy: Parallel
  # A rolling update would stop a pod while another is unready. Evict the pods instead, which obeys the budget below.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels:
      app.kubernetes.io/name: esdb
  template:
    metadata:
      labels:
        app.kubernetes.io/name: esdb
      annotations:
        kubectl.kubernetes.io/default-container: raftd
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Otherwise each start would visit every file, and open the node's key to the group until esdb-raftd closes it again.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: esdb
      containers:
        - name: raftd
          image: localhost/esdb-full:2.0.0
          args: [raftd, -c, /etc/esdb/node.yaml, --expect, "esdb-0,esdb-1,esdb-2"]
          env:
            - {name: ESDB_STORE, value: /data/store}
          ports:
            - {name: peers, containerPort: 7411, protocol: TCP}
            - {name: discovery, containerPort: 7411, protocol: UDP}
            - {name: metrics, containerPort: 7412, protocol: TCP}
          # A restart does not make a slow disk faster, so a start may take a day, and a later silence half an hour.
          startupProbe:
            httpGet: {path: /health/live, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 30
            failureThreshold: 17280
          # Succeeds without a quorum, which a restart would not bring back.
          livenessProbe:
            httpGet: {path: /health/live, port: metrics}
            periodSeconds: 30
            timeoutSeconds: 30
            failureThreshold: 60
          readinessProbe:
            httpGet: {path: /health/ready, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: 250m, memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/esdb, readOnly: true}
            - {name: join, mountPath: /etc/esdb-join, readOnly: true}
        # Applies the retention policies and size limits, and removes erased data from this pod's volume.
        - name: scavenge
          image: localhost/esdb-full:2.0.0
          args: [scavenge, --allow-kept, --every, 1h]
          env:
            - {name: ESDB_STORE, value: /data/store}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/esdb, readOnly: true}
      volumes:
        - name: config
          configMap: {name: esdb}
        - name: join
          secret: {secretName: esdb-join, defaultMode: 288} # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: esdb
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: esdb
