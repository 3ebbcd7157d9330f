# Recovers the cluster of ../esdb.yaml from one volume, after a majority is lost for good. Follow docs/operating/kubernetes.md.
# It has its own directory, so that applying that of the cluster does not start it.
apiVersion: v1
kind: Pod
metadata:
  name: esdb-recover
spec:
  # The survivor, here and in claimName. A node is named after its host.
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
  containers:
    - name: raftd
      image: localhost/esdb-full:2.0.0
      # The lost pods.
      args: [raftd, -c, /etc/esdb/node.yaml, --recover, --without, "esdb-1,esdb-2"]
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
