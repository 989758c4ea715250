# Written by scripts/generate-deploy.ts.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: recoveryplans.outlast.dev
  labels:
    app.kubernetes.io/name: outlast
spec:
  group: outlast.dev
  scope: Namespaced
  names:
    kind: RecoveryPlan
    listKind: RecoveryPlanList
    plural: recoveryplans
    singular: recoveryplan
    shortNames:
      - rplan
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Serves
          type: string
          jsonPath: .status.serving
          description: Who can commit
        - name: Protected
          type: string
          jsonPath: .status.conditions[?(@.type=="Protected")].status
          description: What is acknowledged outlives the failures that the plan names
        - name: Last proof
          type: string
          jsonPath: .status.lastProof
          description: What was last shown to work
        - name: Here
          type: string
          jsonPath: .status.site
          description: The site that this cluster is
          priority: 1
        - name: Applied
          type: string
          jsonPath: .status.conditions[?(@.type=="Applied")].status
          description: What runs here is as the plan wants it
          priority: 1
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
          description: Since it was applied
      schema:
        openAPIV3Schema:
          type: object
          description: apiVersion outlast.dev/v1alpha1, kind RecoveryPlan; see docs/plan.md
          required:
            - spec
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
              properties:
                name:
                  type: string
                  pattern: ^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$
            spec:
              type: object
              properties:
                sites:
                  type: array
                  minItems: 1
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        pattern: ^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$
                        maxLength: 32
                      region:
                        type: string
                        pattern: ^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$
                      zones:
                        type: array
                        items:
                          type: object
                          properties:
                            name:
                              type: string
                              pattern: ^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$
                            nodes:
                              type: array
                              items:
                                type: string
                                pattern: ^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$
                          required:
                            - name
                        maxItems: 1000
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                          - name
                      address:
                        type: string
                        pattern: ^(?:(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)|(?:[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?\.)*[A-Za-z](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?\.?)$
                      witness:
                        type: boolean
                      promote:
                        type: string
                        enum:
                          - never
                      applyDelay:
                        type: string
                        pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                        allOf:
                          - pattern: ^(?:.*[1-9])
                          - pattern: ^(?:\d)
                    required:
                      - name
                      - region
                  maxItems: 50
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                regions:
                  type: array
                  minItems: 1
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        pattern: ^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$
                      gateway:
                        type: string
                        pattern: ^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)$
                      prefixes:
                        type: array
                        items:
                          type: string
                          pattern: ^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\/(?:3[0-2]|[12]?\d)$
                    required:
                      - name
                  maxItems: 1000
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                links:
                  type: array
                  items:
                    type: object
                    properties:
                      between:
                        type: array
                        minItems: 2
                        maxItems: 2
                        items:
                          type: string
                          maxLength: 32
                      roundTrip:
                        type: string
                        pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                        allOf:
                          - pattern: ^(?:\d)
                      jitter:
                        type: string
                        pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                        allOf:
                          - pattern: ^(?:\d)
                      loss:
                        type: string
                        pattern: ^(\d{1,3}(?:\.\d{1,4})?) ?%$
                        allOf:
                          - pattern: ^(?:0?\d{1,2}[. %]|100(?:\.0+)? ?%)
                      bandwidth:
                        type: string
                        pattern: ^(\d{1,9}(?:\.\d{1,3})?) ?(bit\/s|kbit\/s|Mbit\/s|Gbit\/s)$
                        allOf:
                          - pattern: ^(?:.*[1-9])
                    required:
                      - between
                      - roundTrip
                  maxItems: 1225
                clientRoundTrip:
                  type: string
                  pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                  allOf:
                    - pattern: ^(?:\d)
                workload:
                  type: object
                  properties:
                    engine:
                      type: string
                      enum:
                        - etcd
                        - postgresql
                        - postgresql-pair
                        - cassandra
                        - mariadb
                        - program
                    version:
                      type: string
                      pattern: ^\d+(?:\.\d+){0,2}$
                    replicas:
                      type: integer
                      minimum: 1
                      maximum: 9
                    databases:
                      type: string
                      enum:
                        - ledger
                        - yours
                    heartbeat:
                      type: string
                      pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                      allOf:
                        - pattern: ^(?:.*[1-9])
                        - pattern: ^(?:\d)
                    electionTimeout:
                      type: string
                      pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                      allOf:
                        - pattern: ^(?:.*[1-9])
                        - pattern: ^(?:\d)
                    program:
                      type: object
                      properties:
                        command:
                          type: array
                          minItems: 1
                          items:
                            type: string
                        port:
                          type: integer
                          minimum: 1
                          maximum: 65535
                        probe:
                          type: object
                          properties:
                            command:
                              type: array
                              minItems: 1
                              items:
                                type: string
                            http:
                              type: object
                              properties:
                                path:
                                  type: string
                                  pattern: ^\/[!-~]*$
                              required:
                                - path
                            tcp:
                              type: object
                            timeout:
                              type: string
                              pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                              allOf:
                                - pattern: ^(?:.*[1-9])
                                - pattern: ^(?:\d)
                        stop:
                          type: string
                          enum:
                            - SIGTERM
                            - SIGINT
                        clients:
                          type: object
                          properties:
                            write:
                              type: array
                              minItems: 1
                              items:
                                type: string
                            read:
                              type: array
                              minItems: 1
                              items:
                                type: string
                          required:
                            - write
                            - read
                      required:
                        - command
                        - port
                        - probe
                  required:
                    - engine
                strategy:
                  type: object
                  properties:
                    kind:
                      type: string
                      enum:
                        - distributed
                        - transaction-replication
                        - volume-replication
                        - backup-restore
                    consistency:
                      type: string
                      enum:
                        - strong
                        - eventual
                    conflicts:
                      type: string
                      enum:
                        - newest-wins
                    level:
                      type: string
                      enum:
                        - LOCAL_ONE
                        - LOCAL_QUORUM
                        - QUORUM
                    mode:
                      type: string
                      enum:
                        - synchronous
                        - asynchronous
                    acknowledgements:
                      type: integer
                      minimum: 1
                      maximum: 8
                    candidates:
                      type: array
                      minItems: 1
                      items:
                        type: string
                        maxLength: 32
                      maxItems: 50
                    trigger:
                      type: string
                      enum:
                        - automatic
                        - human
                    whenReplicaLost:
                      type: string
                      enum:
                        - block
                        - continue
                    whenBehind:
                      type: string
                      enum:
                        - throttle
                        - block
                    tolerance:
                      type: string
                      pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                      allOf:
                        - pattern: ^(?:.*[1-9])
                        - pattern: ^(?:\d)
                    reseed:
                      type: string
                      enum:
                        - automatic
                        - manual
                    lease:
                      type: object
                      properties:
                        ticket:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\d)
                        fence:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\d)
                        margin:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\d)
                        renewal:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\d)
                        silence:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\d)
                    storeDisk:
                      type: string
                      enum:
                        - own
                        - shared
                    size:
                      type: string
                      pattern: ^([1-9]\d{0,5}) ?([MGT]i?B)$
                    interval:
                      type: string
                      pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                      allOf:
                        - pattern: ^(?:.*[1-9])
                        - pattern: ^(?:\d)
                  required:
                    - kind
                  x-kubernetes-validations:
                    - rule: self.kind != "distributed" || has(self.consistency)
                      message: kind "distributed" needs consistency
                      reason: FieldValueRequired
                    - rule: self.kind != "distributed" || !(has(self.mode) || has(self.acknowledgements) || has(self.candidates) || has(self.trigger) || has(self.whenReplicaLost) || has(self.whenBehind) || has(self.tolerance) || has(self.reseed) || has(self.lease) || has(self.storeDisk) || has(self.size) || has(self.interval))
                      message: kind "distributed" takes consistency, conflicts, level and nothing else
                      reason: FieldValueForbidden
                    - rule: self.kind != "transaction-replication" || has(self.mode)
                      message: kind "transaction-replication" needs mode
                      reason: FieldValueRequired
                    - rule: self.kind != "transaction-replication" || !(has(self.consistency) || has(self.conflicts) || has(self.level) || has(self.size) || has(self.interval))
                      message: kind "transaction-replication" takes mode, acknowledgements, candidates, trigger, whenReplicaLost, whenBehind, tolerance, reseed, lease, storeDisk and nothing else
                      reason: FieldValueForbidden
                    - rule: self.kind != "volume-replication" || has(self.mode)
                      message: kind "volume-replication" needs mode
                      reason: FieldValueRequired
                    - rule: self.kind != "volume-replication" || has(self.size)
                      message: kind "volume-replication" needs size
                      reason: FieldValueRequired
                    - rule: self.kind != "volume-replication" || !(has(self.consistency) || has(self.conflicts) || has(self.level) || has(self.acknowledgements) || has(self.reseed))
                      message: kind "volume-replication" takes mode, size, interval, candidates, trigger, whenReplicaLost, whenBehind, tolerance, lease, storeDisk and nothing else
                      reason: FieldValueForbidden
                    - rule: self.kind != "backup-restore" || !(has(self.consistency) || has(self.conflicts) || has(self.level) || has(self.mode) || has(self.acknowledgements) || has(self.trigger) || has(self.whenReplicaLost) || has(self.whenBehind) || has(self.tolerance) || has(self.reseed) || has(self.size) || has(self.interval))
                      message: kind "backup-restore" takes candidates, lease, storeDisk and nothing else
                      reason: FieldValueForbidden
                objectives:
                  type: array
                  minItems: 1
                  items:
                    type: object
                    properties:
                      survive:
                        type: string
                        enum:
                          - node
                          - zone
                          - site
                          - region
                      recoveryTime:
                        type: string
                        pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                        allOf:
                          - pattern: ^(?:.*[1-9])
                          - pattern: ^(?:\d)
                      recoveryPoint:
                        type: string
                        pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                        allOf:
                          - pattern: ^(?:\d)
                    required:
                      - survive
                      - recoveryTime
                      - recoveryPoint
                balancer:
                  type: object
                  properties:
                    hostname:
                      type: string
                      pattern: ^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)+$
                      allOf:
                        - pattern: ^(?:.{3,253}$)
                    readHostname:
                      type: string
                      pattern: ^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)+$
                      allOf:
                        - pattern: ^(?:.{3,253}$)
                    policy:
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        primarySecondary:
                          type: array
                          minItems: 1
                          items:
                            type: string
                        weighted:
                          type: object
                          additionalProperties:
                            type: number
                            minimum: 0
                            maximum: 1000000
                      pattern: ^(?:latency)$
                      minItems: 1
                      maxItems: 0
                      minimum: 1
                      maximum: 0
                      not:
                        enum:
                          - true
                          - false
                      minProperties: 1
                      maxProperties: 1
                      anyOf:
                        - required:
                            - primarySecondary
                        - required:
                            - weighted
                    dns:
                      type: object
                      properties:
                        ttl:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:\d)
                    health:
                      type: object
                      properties:
                        http:
                          type: object
                          properties:
                            path:
                              type: string
                              pattern: ^\/[!-~]*$
                        tcp:
                          type: object
                        interval:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\d)
                        timeout:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\d)
                        fall:
                          type: integer
                          minimum: 1
                          maximum: 100
                        rise:
                          type: integer
                          minimum: 1
                          maximum: 100
                      x-kubernetes-validations:
                        - rule: "!(has(self.http) && has(self.tcp))"
                          message: "http and tcp exclude each other: leave one of them out"
                    virtualAddress:
                      type: string
                      pattern: ^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)$
                    port:
                      type: integer
                      minimum: 1
                      maximum: 65535
                    readers:
                      type: object
                      properties:
                        port:
                          type: integer
                          minimum: 1
                          maximum: 65535
                        hostname:
                          type: string
                          pattern: ^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)+$
                          allOf:
                            - pattern: ^(?:.{3,253}$)
                        maximumLag:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\d)
                        otherwise:
                          type: string
                          enum:
                            - primary
                            - nobody
                    services:
                      type: array
                      minItems: 1
                      items:
                        type: object
                        properties:
                          port:
                            type: integer
                            minimum: 1
                            maximum: 65535
                          hostname:
                            type: string
                            pattern: ^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)+$
                            allOf:
                              - pattern: ^(?:.{3,253}$)
                        required:
                          - port
                  required:
                    - hostname
                certificates:
                  type: string
                  enum:
                    - required
                drills:
                  type: object
                  properties:
                    allowed:
                      type: array
                      minItems: 1
                      items:
                        type: string
                        enum:
                          - isolate-site
                    failedClientTime:
                      type: string
                      pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                      allOf:
                        - pattern: ^(?:.*[1-9])
                        - pattern: ^(?:\d)
                  required:
                    - allowed
                    - failedClientTime
                backup:
                  type: object
                  properties:
                    source:
                      type: string
                      pattern: ^[a-zA-Z][a-zA-Z0-9+]*:\/\/\S+$
                      not:
                        pattern: ^[^/]*\/\/[^/@]*:[^/@]*@
                    repository:
                      type: string
                      pattern: \S
                    passwordFile:
                      type: string
                      pattern: ^\/.
                    credentialsFile:
                      type: string
                      pattern: ^\/.
                    every:
                      type: string
                      pattern: ^\s*(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?\s*$
                      allOf:
                        - pattern: ^(?:.*[1-9])
                        - pattern: ^(?:\s*\d)
                    schedule:
                      type: object
                      properties:
                        cron:
                          type: string
                        timeZone:
                          type: string
                      required:
                        - cron
                    recoveryPoint:
                      type: string
                      pattern: ^\s*(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?\s*$
                      allOf:
                        - pattern: ^(?:.*[1-9])
                        - pattern: ^(?:\s*\d)
                    keep:
                      type: object
                      properties:
                        last:
                          type: integer
                          minimum: 0
                          maximum: 10000
                        days:
                          type: integer
                          minimum: 0
                          maximum: 36500
                    proof:
                      type: object
                      properties:
                        every:
                          type: string
                          pattern: ^\s*(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?\s*$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\s*\d)
                        ask:
                          type: array
                          items:
                            type: string
                            pattern: ^[^:]+:\s*\S
                    with:
                      type: array
                      maxItems: 20
                      items:
                        type: object
                        properties:
                          name:
                            type: string
                            pattern: ^[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$
                          source:
                            type: string
                            pattern: ^[a-zA-Z][a-zA-Z0-9+]*:\/\/\S+$
                            not:
                              pattern: ^[^/]*\/\/[^/@]*:[^/@]*@
                          every:
                            type: string
                            pattern: ^\s*(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?\s*$
                            allOf:
                              - pattern: ^(?:.*[1-9])
                              - pattern: ^(?:\s*\d)
                          schedule:
                            type: object
                            properties:
                              cron:
                                type: string
                              timeZone:
                                type: string
                            required:
                              - cron
                          recoveryPoint:
                            type: string
                            pattern: ^\s*(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?\s*$
                            allOf:
                              - pattern: ^(?:.*[1-9])
                              - pattern: ^(?:\s*\d)
                          ask:
                            type: array
                            items:
                              type: string
                              pattern: ^[^:]+:\s*\S
                          after:
                            type: array
                            items:
                              type: string
                              pattern: ^[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$
                        required:
                          - name
                          - source
                  required:
                    - source
                    - repository
                    - passwordFile
                health:
                  type: object
                  properties:
                    port:
                      type: integer
                      minimum: 1
                      maximum: 65535
                  required:
                    - port
                hooks:
                  type: object
                  properties:
                    onRoleChange:
                      type: object
                      properties:
                        command:
                          type: array
                          minItems: 1
                          items:
                            type: string
                        url:
                          type: string
                          pattern: ^https?:\/\/\S+$
                        timeout:
                          type: string
                          pattern: ^(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:d|day|days))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:h|hr|hrs|hour|hours))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:m|min|mins|minute|minutes))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:s|sec|secs|second|seconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:ms|msec|millisecond|milliseconds))? ?(?:(\d{1,9}(?:\.\d{1,3})?) ?(?:us|µs|μs|usec|microsecond|microseconds))?$
                          allOf:
                            - pattern: ^(?:.*[1-9])
                            - pattern: ^(?:\d)
                  required:
                    - onRoleChange
              required:
                - sites
                - workload
                - strategy
                - objectives
                - balancer
              x-kubernetes-validations:
                - rule: (self.strategy.kind == "distributed") == (self.workload.engine in ["etcd","postgresql-pair","cassandra"]) || (self.strategy.kind == "backup-restore" && self.workload.engine in ["etcd"])
                  message: strategy "distributed" is for etcd, postgresql-pair, cassandra; the others are for postgresql, mariadb, program
                - rule: "!has(self.links) || self.links.all(link, link.between.all(name, self.sites.exists(site, site.name == name)))"
                  message: a link names a site that is not in spec.sites
                - rule: "!has(self.links) || self.links.all(link, link.between[0] != link.between[1])"
                  message: a link goes from a site to itself
                - rule: "!has(self.strategy.candidates) || self.strategy.candidates.all(name, self.sites.exists(site, site.name == name))"
                  message: spec.strategy.candidates names a site that is not in spec.sites
            status:
              type: object
              description: What 'outlast status' says, as the operator of this cluster last saw it. Nobody sets it.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The plan that was looked at.
                site:
                  type: string
                  description: The site of the plan that this cluster is.
                operator:
                  type: object
                  properties:
                    version:
                      type: string
                      description: Of the operator that wrote this.
                phase:
                  type: string
                  description: beginning, serving, taking-over, stopped or unknown.
                serving:
                  type: string
                  description: "Who can commit now: the primary, or all such sites where there is none."
                epoch:
                  type: integer
                  format: int64
                  description: Of the primaryship.
                asPromised:
                  type: boolean
                  description: "Everything that the plan promises holds. Missing: not known."
                lastProof:
                  type: string
                  description: What was last shown to work.
                next:
                  type: array
                  description: What a person has to do now.
                  items:
                    type: string
                  x-kubernetes-list-type: atomic
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                      message:
                        type: string
                      observedGeneration:
                        type: integer
                        format: int64
                      lastTransitionTime:
                        type: string
                        format: date-time
