# Two tanists in front of the CloudNativePG Cluster cluster-example, in its namespace. They need no etcd and keep no data.
# Prepare the Cluster and the Secret as doc/cloudnativepg.md says, change the image, then:
#
#   kubectl apply -f contrib/kubernetes/cloudnativepg/tanist.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: cluster-example-tanist
data:
  tanist.conf: |
    [tanist]
    # Without a CPU limit, auto would count all cores of the machine.
    workers = 2
    auto_reload = on
    group_readable_secrets = on
    # The Service must drop a stopping pod within this time. Transactions then have stop_timeout to end.
    stop_delay = 10s
    stop_timeout = 30s

    [listen main]
    address = *
    port = 6432
    # The cluster's pg_hba.conf says who must use TLS.
    tls = prefer
    tls_min_version = TLSv1.3
    tls_cert_file = /etc/tanist/server/tls.crt
    tls_key_file = /etc/tanist/server/tls.key

    [auth]
    auth_hba = server

    [http]
    address = *
    port = 8432
    reading = token
    token_file = /etc/tanist/secret/token

    [server_tls]
    mode = verify-full
    ca_file = /etc/tanist/ca/ca.crt
    min_version = TLSv1.3

    [failover]
    mode = follow
    # A new pod of the primary must start, become ready and appear in DNS.
    client_hold = 2min

    [cluster main]
    monitor = 'user=tanist dbname=postgres sslmode=verify-full sslrootcert=/etc/tanist/ca/ca.crt'
    password_file = /etc/tanist/secret/password

    [node pg]
    host = cluster-example-nodes
    discover = on
---
apiVersion: v1
kind: Service
metadata:
  name: cluster-example-tanist
spec:
  selector:
    app.kubernetes.io/name: tanist-cloudnativepg
    app.kubernetes.io/instance: cluster-example
  ports:
    - name: postgres
      port: 5432
      targetPort: postgres
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cluster-example-tanist
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: tanist-cloudnativepg
      app.kubernetes.io/instance: cluster-example
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cluster-example-tanist
spec:
  replicas: 2
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: tanist-cloudnativepg
      app.kubernetes.io/instance: cluster-example
  template:
    metadata:
      labels:
        app.kubernetes.io/name: tanist-cloudnativepg
        app.kubernetes.io/instance: cluster-example
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This exceeds stop_delay + stop_timeout.
      terminationGracePeriodSeconds: 45
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: tanist-cloudnativepg
              app.kubernetes.io/instance: cluster-example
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
          ports:
            - name: postgres
              containerPort: 6432
            - name: http
              containerPort: 8432
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
          # A pod stays ready without a primary, because requests wait for the next one.
          readinessProbe:
            httpGet:
              path: /readyz?for=logins
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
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
              readOnly: true
            - name: state
              mountPath: /var/lib/tanist
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap:
                  name: cluster-example-tanist
              - secret:
                  name: cluster-example-tanist
                  items:
                    - { key: password, path: secret/password }
                    - { key: token, path: secret/token }
              # The operator makes the next two. The key of the CA stays out of the pod.
              - secret:
                  name: cluster-example-ca
                  items:
                    - { key: ca.crt, path: ca/ca.crt }
              - secret:
                  name: cluster-example-server
                  items:
                    - { key: tls.crt, path: server/tls.crt }
                    - { key: tls.key, path: server/tls.key }
        - name: state
          emptyDir: {}
