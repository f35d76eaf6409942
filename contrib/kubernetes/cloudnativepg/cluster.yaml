# A Cluster of CloudNativePG with what tanist needs. doc/cloudnativepg.md has all steps.
#
# For a Cluster that exists, copy the entries below `storage` into its own manifest. Do not apply this file to it, nor use the file as a
# patch: that would replace its lists of rules, roles and services.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: cluster-example
spec:
  instances: 3
  storage:
    size: 1Gi

  managed:
    roles:
      - name: tanist
        login: true
        replication: true
        inRoles:
          - pg_monitor
        passwordSecret:
          name: cluster-example-tanist
    services:
      additional:
        # The name of a headless service resolves to the address of each instance that is ready.
        - selectorType: r
          serviceTemplate:
            metadata:
              name: cluster-example-nodes
            spec:
              clusterIP: None

  postgresql:
    parameters:
      hot_standby_feedback: "on"
    # These go above your own rules.
    pg_hba:
      - hostssl all tanist all scram-sha-256
      - hostssl replication tanist all scram-sha-256

  certificates:
    serverAltDNSNames:
      - cluster-example-nodes
      # tanist presents the cluster's certificate. List each name by which clients call its service.
      - cluster-example-tanist
