# tanist in front of PostgreSQL servers that Kubernetes reaches by the names pg1 and pg2. Change the nodes, the secret and the image, then:
#
#   kubectl apply -f contrib/kubernetes/tanist.yaml
#
# This is one pod, whose journal survives in a volume. More pods need [coordination] and etcd (doc/members.md), or mode = follow.
apiVersion: v1
kind: Secret
metadata:
  name: tanist
type: Opaque
stringData:
  monitor-password: change-me
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: tanist
data:
  tanist.conf: |
    [listen main]
    address = *
    port = 6432

    [http]
    address = *
    port = 8432

    [auth]
    # The primary's pg_hba.conf must admit the clients' addresses, and the role tanist needs the grants of doc/servers.md to read it.
    # For a service that hides its rules, write off.
    auth_hba = remote

    [cluster main]
    monitor = 'user=tanist dbname=postgres'

    [node pg1]
    host = pg1

    [node pg2]
    host = pg2

    [failover]
    mode = manual
---
apiVersion: v1
kind: Service
metadata:
  name: tanist
spec:
  selector:
    app.kubernetes.io/name: tanist
  ports:
    - name: postgres
      port: 5432
      targetPort: postgres
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tanist
  labels:
    app.kubernetes.io/name: tanist
spec:
  serviceName: tanist
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: tanist
  template:
    metadata:
      labels:
        app.kubernetes.io/name: tanist
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 6432
        runAsGroup: 6432
        fsGroup: 6432
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: tanist
          image: tanist:0.7.0
          args: ["serve", "-c", "/etc/tanist/tanist.conf"]
          env:
            - name: PGPASSWORD # of the role tanist
              valueFrom:
                secretKeyRef:
                  name: tanist
                  key: monitor-password
          ports:
            - name: postgres
              containerPort: 6432
            - name: http
              containerPort: 8432
          # Alive as long as the daemon answers. Ready as long as it accepts logins: without a primary, requests wait for the next one.
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz?for=logins
              port: http
            periodSeconds: 5
          resources:
            requests:
              cpu: 250m
              memory: 128Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: config
              mountPath: /etc/tanist
            - name: state
              mountPath: /var/lib/tanist
      volumes:
        - name: config
          configMap:
            name: tanist
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: 100Mi
