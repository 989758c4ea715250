# One etcd member and one Patroni with its PostgreSQL at each site. The default settings are Patroni's own ("Dynamic
# configuration settings"). The tuned ones are the shortest timeouts that it accepts, with quorum commit ("Replication modes").
name: patroni
title: PostgreSQL with Patroni
version: 4.1.5
description: The primary holds a lease in etcd. When the lease expires, Patroni promotes a standby.
memory: 350MB
startTimeout: 150s
software:
  debian: [postgresql, postgresql-client, etcd-server]
  pypi: ["patroni[etcd3]==4.1.5", "psycopg[binary]==3.2.13"]
settings:
  ttl: { default: 30, tuned: 20, description: The lifetime of the primary's lease in seconds }
  loopWait: { default: 10, tuned: 1, description: Seconds between Patroni's checks (loop_wait) }
  retryTimeout:
    default: 10
    tuned: 3
    description: Seconds without etcd after which the primary demotes itself (retry_timeout)
  primaryStartTimeout:
    default: 300
    tuned: 0
    description: Seconds that a crashed primary is given to restart before a failover (primary_start_timeout)
  synchronousMode:
    default: "off"
    tuned: quorum
    values: ["off", "on", quorum]
    description: Whether a commit waits for one chosen standby (on) or for any standby (quorum), in strict mode
  etcdElectionMs: { default: 1000, tuned: 500, description: etcd's election timeout }
files:
  - path: patroni.yaml
    content: |
      scope: outlast
      name: "<<site.name>>"
      restapi:
        listen: <<site.address>>:8008
        connect_address: <<site.address>>:8008
      etcd3:
        hosts: <<site.address>>:2379,<<each other>><<member.address>>:2379<<end>>
      bootstrap:
        dcs:
          ttl: <<settings.ttl>>
          loop_wait: <<settings.loopWait>>
          retry_timeout: <<settings.retryTimeout>>
          primary_start_timeout: <<settings.primaryStartTimeout>>
          synchronous_mode: <<settings.synchronousMode>>
          synchronous_mode_strict: true
          postgresql:
            use_pg_rewind: true
            parameters: { max_connections: 300, shared_buffers: 32MB }
        initdb: [{ encoding: UTF8 }, { locale: C }, data-checksums]
      postgresql:
        listen: <<site.address>>:5432
        connect_address: <<site.address>>:5432
        data_dir: "<<data>>/postgresql"
        pg_hba: [local all all trust, host all all all trust, host replication all all trust]
        authentication:
          superuser: { username: postgres }
          replication: { username: postgres }
          rewind: { username: postgres }
        parameters: { unix_socket_directories: "<<tmp>>" }
      watchdog: { mode: "off" }
  # A psql script that fails on a standby unless it receives, within a second, the WAL that its primary has flushed now.
  # It writes nothing, and an idle standby passes at once. The standby runs it, so that a failure names the right site.
  - path: receives-wal.sql
    content: |
      \set ON_ERROR_STOP on
      \set VERBOSITY terse
      SELECT pg_is_in_recovery() AS is_standby, (SELECT sender_host FROM pg_stat_wal_receiver) AS primary_host \gset
      \if :is_standby
        \if :{?primary_host}
          \connect - - :primary_host
          SELECT pg_current_wal_flush_lsn() AS primary_lsn \gset
          \connect - - <<site.address>>
          SET outlast.primary_lsn = :'primary_lsn';
          DO $$ BEGIN
            FOR attempt IN 1..50 LOOP
              IF pg_last_wal_receive_lsn() >= current_setting('outlast.primary_lsn')::pg_lsn THEN RETURN; END IF;
              PERFORM pg_sleep(0.02);
            END LOOP;
            RAISE 'the standby has not received the primary''s latest WAL within 1 s';
          END $$;
        \else
          DO $$ BEGIN RAISE 'the standby has no WAL receiver that is connected to a primary'; END $$;
        \endif
      \endif
# Patroni comes first, so that kill-member and freeze-member hit it. It waits for etcd by itself.
processes:
  - name: patroni
    unprivileged: true
    # The directory is named after the PostgreSQL version that the distribution packages.
    command:
      - sh
      - -c
      - PATRONI_POSTGRESQL_BIN_DIR=$(echo "$0"/usr/lib/postgresql/*/bin) exec patroni patroni.yaml
      - <<debian>>
  - name: etcd
    command:
      - etcd
      - --name=<<site.name>>
      - --data-dir=etcd
      - --listen-client-urls=http://<<site.address>>:2379
      - --advertise-client-urls=http://<<site.address>>:2379
      - --listen-peer-urls=http://<<site.address>>:2380
      - --initial-advertise-peer-urls=http://<<site.address>>:2380
      - --initial-cluster=<<each member>><<member.name>>=http://<<member.address>>:2380<<end>>
      - --election-timeout=<<settings.etcdElectionMs>>
      # Without it, a member that returns from a partition forces an election, which can cost the new primary its lease.
      - --pre-vote=true
ready:
  - http: http://<<site.address>>:8008/patroni
    expect: { matches: '"role": "primary"|"replication_state": "streaming"' }
  # In synchronous mode, Patroni promotes only a standby that it has made synchronous.
  - native: >-
      SELECT '<<settings.synchronousMode>>' = 'off' OR pg_is_in_recovery()
      OR EXISTS (SELECT FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')) AS ready
    expect: { json: 0.ready }
  # It must also have recorded that standby in etcd, which it does seconds later.
  - command:
      - sh
      - -c
      - '[ "$0" = off ] || python3 -c "$1" | grep -E "(sync|quorum)_standby"'
      - <<settings.synchronousMode>>
      - import http.client as h; c = h.HTTPConnection("<<site.address>>:8008"); c.request("GET", "/cluster"); print(c.getresponse().read())
  # Patroni and pg_stat_wal_receiver still report "streaming" for a WAL receiver that is stalled.
  - command:
      - sh
      - -c
      - exec "$0"/usr/lib/postgresql/*/bin/psql -Xq -f receives-wal.sql "$1"
      - <<debian>>
      - host=<<site.address>> port=5432 user=postgres dbname=postgres sslmode=disable connect_timeout=2
    timeout: 4s
leader:
  http: http://<<site.address>>:8008/primary
client:
  url: postgres://postgres@<<site.address>>,<<each other>><<member.address>><<end>>/postgres?sslmode=disable
  member: postgres://postgres@<<site.address>>/postgres?sslmode=disable
guarantees:
  # Even in synchronous mode, a commit is visible on a restarted primary before any standby has it.
  - name: streaming replication
    consistency: none
    partition:
      source: Patroni 4.1, DCS Failsafe Mode (without it, a primary that cannot renew its lease becomes read-only)
      write: { needs: majority }
      read: { needs: any, source: "PostgreSQL 15, Hot Standby" }
      localRead: { needs: any, source: "PostgreSQL 15, Hot Standby" }
