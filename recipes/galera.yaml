# MariaDB with Galera 4. Every node accepts writes. Clients prefer the first site, as they would behind a single-writer
# proxy, so that their writes do not conflict.
name: galera
title: MariaDB Galera Cluster
description: Every commit is certified by all nodes of the primary component, so it waits until a silent node is evicted.
memory: 250MB
startTimeout: 120s
software:
  debian: [mariadb-server, mariadb-server-core, mariadb-client, mariadb-client-core, galera-4, rsync, lsof]
# Galera requires 3 × keepalivePeriod <= suspectTimeout <= inactiveTimeout, and 2 × checkPeriod <= suspectTimeout.
settings:
  suspectTimeout:
    default: 5
    tuned: 1
    description: Seconds of silence after which a node is evicted if all others suspect it (evs.suspect_timeout)
  inactiveTimeout:
    default: 15
    tuned: 3
    description: Seconds of silence after which a node is evicted in any case (evs.inactive_timeout)
  keepalivePeriod:
    default: 1
    tuned: 0.25
    description: Seconds between keepalives and between retransmissions (evs.keepalive_period, evs.join_retrans_period)
  checkPeriod:
    default: 0.5
    tuned: 0.25
    description: Seconds between checks for silent nodes (evs.inactive_check_period)
  syncWait:
    default: 0
    values: [0, 1, 3, 7]
    description: Statements that first wait for earlier commits, 1 for reads, 3 also for updates, 7 also for inserts (wsrep_sync_wait)
directories:
  - { path: mysql, mode: "0700" }
files:
  - path: my.cnf
    content: |
      [mysqld]
      basedir=<<debian>>/usr
      datadir=<<data>>/mysql
      socket=<<tmp>>/mysqld.sock
      pid_file=<<tmp>>/mysqld.pid
      bind_address=<<site.address>>
      skip_name_resolve
      max_connections=500
      innodb_buffer_pool_size=32M
      innodb_log_file_size=16M
      innodb_autoinc_lock_mode=2
      binlog_format=ROW
      wsrep_on=ON
      wsrep_provider=<<debian>>/usr/lib/galera/libgalera_smm.so
      wsrep_cluster_name=outlast
      wsrep_cluster_address=gcomm://<<each member>><<member.address>><<end>>
      wsrep_node_name=<<site.name>>
      wsrep_node_address=<<site.address>>
      wsrep_sst_method=rsync
      wsrep_provider_options="gcache.size=32M;evs.suspect_timeout=PT<<settings.suspectTimeout>>S;evs.inactive_timeout=PT<<settings.inactiveTimeout>>S;evs.keepalive_period=PT<<settings.keepalivePeriod>>S;evs.join_retrans_period=PT<<settings.keepalivePeriod>>S;evs.inactive_check_period=PT<<settings.checkPeriod>>S"
  # Does what MariaDB's systemd unit does with galera_recovery. Without its last position, a crashed node would need a
  # full state transfer, which blocks the donor. The script contains no values; they are its arguments.
  - path: start.sh
    content: |
      if [ -f mysql/grastate.dat ]; then
        position=$(mariadbd "$@" --wsrep-recover 2>&1 | sed -n 's/.*WSREP: Recovered position: *//p')
      fi
      exec mariadbd "$@" ${position:+"--wsrep-start-position=$position"}
processes:
  - name: mariadb
    unprivileged: true
    command:
      - sh
      - start.sh
      - --defaults-file=<<data>>/my.cnf
      - { at: first, when: new-cluster, arguments: [--wsrep-new-cluster] }
    init:
      - at: first
        when: new-cluster
        command:
          - mariadb-install-db
          - --no-defaults
          - --basedir=<<debian>>/usr
          - --datadir=<<data>>/mysql
          - --auth-root-authentication-method=normal
          - --skip-name-resolve
          - --skip-test-db
          - --innodb-log-file-size=16M
      # A joining node exits if it finds no primary component within 30 seconds.
      - at: others
        when: new-cluster
        native: { url: "mysql://outlast@<<first.address>>", request: SELECT 1 }
bootstrap:
  - command:
      - mariadb
      - --no-defaults
      - --socket=<<tmp>>/mysqld.sock
      - --user=root
      - --execute=CREATE USER IF NOT EXISTS outlast; GRANT ALL ON *.* TO outlast
ready:
  - native: SHOW GLOBAL STATUS LIKE 'wsrep_local_state_comment'
    expect: { json: 0.Value, equals: Synced }
client:
  url: mysql://outlast@<<each member>><<member.address>><<end>>/?sessionVariables=wsrep_sync_wait=<<settings.syncWait>>
  member: mysql://outlast@<<site.address>>/?sessionVariables=wsrep_sync_wait=<<settings.syncWait>>
guarantees:
  - name: wsrep_sync_wait=7
    if: { syncWait: 7 }
    consistency: linearizable
    partition:
      source: MariaDB Galera Cluster, "Understanding Quorum, Monitoring, and Recovery"
      write: { needs: majority }
      read: { needs: majority, fresh: true }
      localRead: { needs: majority, fresh: true }
  - name: reads may be stale
    consistency: none
    partition:
      source: MariaDB Galera Cluster, "Understanding Quorum, Monitoring, and Recovery"
      write: { needs: majority }
      read: { needs: majority }
      localRead: { needs: majority }
