# PostgreSQL with two sites in Europe and a third in Australia. Commits wait for the quickest standby, so sydney slows them only while
# frankfurt is down. The lease, the health checks and all other timeouts follow from the links: state the round trips as ping reports them.
apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata:
  name: ledger-intercontinental
spec:
  sites:
    - { name: paris, region: eu-west }
    - { name: frankfurt, region: eu-central }
    - { name: sydney, region: ap-southeast }
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, sydney], roundTrip: 280ms }
    - { between: [frankfurt, sydney], roundTrip: 280ms }
  clientRoundTrip: 2ms
  workload:
    engine: postgresql
    replicas: 3
  strategy:
    kind: transaction-replication
    mode: synchronous
    acknowledgements: 1
    candidates: [paris, frankfurt, sydney]
    trigger: automatic
  objectives:
    - { survive: site, rto: 30s, rpo: 0s }
  balancer:
    hostname: ledger.example.test
    policy: { primarySecondary: [paris, frankfurt, sydney] }
    dns: { ttl: 1s }
