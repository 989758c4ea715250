# examples/east-west.yaml with mutual TLS, for the benchmark cluster-drills.
apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata:
  name: ledger
spec:
  certificates: required
  eastWest:
    tunnel: wireguard
  sites:
    - { name: paris, region: eu-west, endpoint: "192.0.2.10:7420" }
    - { name: frankfurt, region: eu-central, endpoint: "198.51.100.10:7420" }
    - { name: london, region: eu-north, endpoint: "203.0.113.10:7420" }
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, london], roundTrip: 10ms }
    - { between: [frankfurt, london], roundTrip: 14ms }
  workload:
    engine: postgresql
    version: "15"
  strategy:
    kind: transaction-replication
    mode: synchronous
  objectives:
    - { survive: site, rto: 5s, rpo: 0s }
  balancer:
    hostname: ledger.example.test
    policy: { primarySecondary: [paris, frankfurt, london] }
    dns: { ttl: 1s }
