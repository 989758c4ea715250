# The plan of bench/disturbances: three sites 10 ms apart, synchronous PostgreSQL, an RTO objective of 30 s, and the default timings.
apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata:
  name: disturbances
spec:
  sites:
    - { name: one, region: region-one }
    - { name: two, region: region-two }
    - { name: three, region: region-three }
  links:
    - { between: [one, two], roundTrip: 10ms }
    - { between: [one, three], roundTrip: 10ms }
    - { between: [two, three], roundTrip: 10ms }
  clientRoundTrip: 2ms
  certificates: required
  workload:
    engine: postgresql
    version: "15"
    replicas: 3
    ledgerPassword: none # as under Patroni, so that the clients are the same
  strategy:
    kind: transaction-replication
    mode: synchronous
    acknowledgements: 1
    candidates: [one, two, three]
    trigger: automatic
  objectives:
    - { survive: site, rto: 30s, rpo: 0s }
  balancer:
    hostname: ledger.example.test
    policy: { primarySecondary: [one, two, three] }
    dns: { ttl: 1s }
