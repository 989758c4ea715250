# User databases behind a tunnel, with certificates and backups. The lab replaces the source and the repository.
apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata:
  name: shop
spec:
  eastWest: { tunnel: wireguard, gatewayPods: 1 }
  certificates: required
  sites:
    - { name: paris, region: eu-west }
    - { name: frankfurt, region: eu-central }
    - { name: london, region: eu-north }
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, london], roundTrip: 10ms }
    - { between: [frankfurt, london], roundTrip: 14ms }
  workload: { engine: postgresql, version: "15", databases: yours }
  strategy: { kind: transaction-replication, mode: synchronous }
  backup:
    source: postgres://backup@shop.example.test/postgres
    repository: sftp:backup@vault.example.test:/shop
    passwordFile: /etc/outlast/backup.password
    every: 1d
    rpo: 30s
    restoreTest: { every: 7d, queries: ["postgres: select true"] }
  objectives:
    - { survive: site, rto: 5s, rpo: 0s }
  balancer:
    hostname: shop.example.test
    policy: { primarySecondary: [paris, frankfurt, london] }
    dns: { ttl: 1s }
