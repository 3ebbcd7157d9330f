# A patch that adds esdb-httpd to the StatefulSet of ../esdb.yaml. docs/operating/kubernetes.md explains it, and the secret esdb-tls.
spec:
  template:
    spec:
      containers:
        - name: httpd
          image: localhost/esdb-full:2.0.0
          args: [httpd, --listen, "0.0.0.0:7480", --tls-cert, /etc/esdb-tls/tls.crt, --tls-key, /etc/esdb-tls/tls.key]
          env:
            - {name: ESDB_STORE, value: /data/store}
            - {name: TMPDIR, value: /scratch}
          ports:
            - {name: https, containerPort: 7480, protocol: TCP}
          readinessProbe:
            httpGet: {path: /health, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 10
          resources:
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/esdb, readOnly: true}
            - {name: tls, mountPath: /etc/esdb-tls, readOnly: true}
            - {name: scratch, mountPath: /scratch}
      volumes:
        # For ordering events by their logged time, which must not fill the store's volume.
        - name: scratch
          emptyDir: {}
        - name: tls
          secret: {secretName: esdb-tls, defaultMode: 288} # 0440
