# Replicates the claim of a Redis StatefulSet between two Kubernetes clusters. The third cluster is a witness.
# See docs/how-to/replicated-claims.md.
apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata:
  name: sessions
spec:
  eastWest: { tunnel: wireguard, gatewayPods: 1 }
  sites:
    - { name: paris, region: eu-west, address: 198.19.1.1 }
    - { name: frankfurt, region: eu-central, address: 198.19.2.1 }
    - { name: london, region: eu-north, address: 198.19.3.1, witness: true }
  links:
    - { between: [paris, frankfurt], roundTrip: 10ms }
    - { between: [paris, london], roundTrip: 10ms }
    - { between: [frankfurt, london], roundTrip: 14ms }
  workload:
    engine: program
    program:
      claims: [data-redis-0] # a StatefulSet names its claims TEMPLATE-NAME-ORDINAL
      port: 6379 # the Service sessions-rw leads to this port of the pod
  strategy:
    kind: volume-replication
    mode: synchronous
    size: 2GiB # shared by all claims
    whenReplicaLost: continue
    tolerance: 5s
    lease: { ticket: 2s, fence: 3s, renewal: 1s }
  objectives:
    - { survive: site, rto: 2m, rpo: 0s }
  balancer:
    hostname: sessions.example.test
    policy: { primarySecondary: [paris, frankfurt] }
    health: { interval: 1s, timeout: 900ms }
