# The address at which clients reach the servers of container.yaml.
apiVersion: v1
kind: Service
metadata:
  name: esdb-http
spec:
  selector:
    app.kubernetes.io/name: esdb
  # A client that stays with one pod reads its own appends, and reaches the server that holds its subscription.
  sessionAffinity: ClientIP
  ports:
    - {name: https, port: 7480, targetPort: https, protocol: TCP}
