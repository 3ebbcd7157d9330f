# Restores a backup to a new volume for esdb-0, and makes it the first node of a new cluster. Follow docs/operating/kubernetes.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-esdb-0
  labels:
    app.kubernetes.io/name: esdb
# The same as in volumeClaimTemplates of ../esdb.yaml.
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: v1
kind: Pod
metadata:
  name: esdb-restore
spec:
  # A node is named after its host.
  hostname: esdb-0
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  initContainers:
    # Waits while you unpack the backup in it, because the image of esdb has no tar.
    - name: unpack
      image: docker.io/library/debian:stable-slim
      # The last pause lets the command that creates the file end before the container does.
      command: [sh, -c, "until test -e /backup/complete; do sleep 1; done; sleep 2"]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: backup, mountPath: /backup}
    - name: restore
      image: localhost/esdb-full:2.0.0
      args: [backup, restore, /backup/store, /data/store]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: backup, mountPath: /backup}
        - {name: data, mountPath: /data}
  containers:
    - name: raftd
      image: localhost/esdb-full:2.0.0
      args: [raftd, -c, /etc/esdb/node.yaml, --bootstrap]
      readinessProbe:
        httpGet: {path: /health/ready, port: 7412}
        periodSeconds: 2
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: config, mountPath: /etc/esdb, readOnly: true}
        - {name: join, mountPath: /etc/esdb-join, readOnly: true}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-esdb-0}
    - name: config
      configMap: {name: esdb}
    - name: join
      secret: {secretName: esdb-join, defaultMode: 288} # 0440
    - name: backup
      emptyDir: {}
