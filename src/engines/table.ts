// The table of products, with one row for each.
//
//   run      Outlast runs the product as an engine, so plans can name it
//   measure  the product has a test client, which `outlast measure URL` finds by the URL's scheme
//   site     `outlast measure --site` can measure the divergence of the product's active/active sites
//   commit   the balancer's health check can ask one instance whether it commits
//   backup   the product can be backed up and restored
//   rehearse `outlast rehearse` can load the product's dumps and serve a copy
//   survey   `outlast init --from URL` can read a running server's version, size, write rate and replicas
//
// The table holds facts for code that must not import a driver. Drivers are imported on demand, each by a literal path,
// so that the bundler keeps them separate.
import type { EngineKind, Plan } from "../core/plan/plan.ts";
import type { ProgramSpec } from "../core/plan/program.ts";
import type { AnyBackupDriver } from "./backup/contract.ts";
import type { RehearsalDriver } from "./backup/rehearsal-contract.ts";
import type { RowRestoreDriver } from "./backup/row-restore-contract.ts";
import type { TargetUrl } from "./connection-string/dialect.ts";
import type { CreateClientProbe } from "./contracts/client-probe.ts";
import type { CommitCheckDriver } from "./contracts/commit-check.ts";
import type {
  Engine,
  LedgerInstaller,
  ConsistencyLevelsOf,
  MakeEngineClient,
  DataFaultInjector,
  OpenTarget,
  RepairReplicas,
} from "./contracts/engine.ts";
import type { OpenSiteTarget } from "./contracts/site-target.ts";
import type { SurveyDatabase } from "./contracts/survey.ts";

export interface EngineDriverOptions {
  readonly cacheDirectory: string;
  /** Receives one line of progress during a download or build. */
  readonly progress: (line: string) => void;
  /** A mirror of the release tarballs, or "off". Only etcd uses it. */
  readonly releaseMirror?: string | undefined;
  /** Looks up a program on PATH. */
  readonly findProgram?: (name: string) => Promise<string | null>;
  /** If false, an engine with `hasDistroPackages` downloads nothing. */
  readonly allowsDownload?: boolean;
  /** The program's definition, if the plan's engine is "program". */
  readonly program?: ProgramSpec | undefined;
}

interface RunFacts {
  /** An engine with a primary also serves the other strategies that have one. */
  readonly strategy: "distributed" | "transaction-replication";
  /** The versions that a plan may specify, and their description for error messages. */
  readonly versionPattern: RegExp;
  readonly versionsDescription: string;
  /** The name of the member's main process, by which the lab supervisor finds it. */
  readonly processName: string;
  readonly engine: () => Promise<(options: EngineDriverOptions) => Engine>;
  /** Loads only the client, which is all that a front-end needs. */
  readonly client: () => Promise<MakeEngineClient>;
  /** Loads the probe of the client port. Absent if clients connect only to the front-end. */
  readonly clientProbe?: () => Promise<CreateClientProbe>;
  /**
   * The documented behaviour during a partition. If absent, `outlast drill partition-table` has nothing to compare
   * with.
   */
  readonly consistencyLevels?: () => Promise<ConsistencyLevelsOf>;
  /** The Debian packages that Outlast's image needs for this engine. If absent, a Kubernetes lab cannot run it. */
  readonly imagePackages?: (series: string) => readonly string[];
  /** Present if distributions package the engine, so that `outlast install` can check for a suitable version beforehand. */
  readonly hasDistroPackages?: true;
  /** Present if the driver does not support sites with IPv6 addresses. Such a plan is refused. */
  readonly ipv4Only?: true;
}

interface ConsensusFacts extends RunFacts {
  readonly strategy: "distributed";
  readonly consistency: "strong";
  /** The ports that members listen on at a site's address. Clients connect through the front-end. */
  readonly ports: readonly number[];
  readonly electionTimings: () => Promise<(plan: Plan) => ElectionTimings>;
  /** A single member on a volume that is replicated between two sites. Absent if unsupported. */
  readonly onReplicatedVolume?: PrimaryStandbyFacts;
  /** A single member whose backups are restored at a cold site. Absent if unsupported. */
  readonly withColdSite?: PrimaryStandbyFacts;
}

/** Every member commits locally and replicates asynchronously. */
interface ActiveActiveFacts extends RunFacts {
  readonly strategy: "distributed";
  readonly consistency: "eventual";
  /** As in `ConsensusFacts`. */
  readonly ports: readonly number[];
  /** The minimum and maximum number of sites. */
  readonly siteCountRange: readonly [number, number];
  /**
   * Present if the plan sets the consistency level (strategy.level) and conflicts are always resolved by last write
   * wins.
   */
  readonly hasConsistencyLevels?: true;
  /**
   * Gives each site the writes that it has missed. Absent if the backlog is retained indefinitely, so that none are
   * ever missed.
   */
  readonly repair?: () => Promise<RepairReplicas>;
  /** The memory that a member needs. Absent if it is negligible. */
  readonly memoryMb?: number;
  /** How long a lab waits for all sites to serve before it reports a failure. The default is one minute. */
  readonly startupTimeoutMs?: number;
}

interface ElectionTimings {
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
}

interface PrimaryStandbyFacts extends RunFacts {
  readonly strategy: "transaction-replication";
  readonly clientProbe: () => Promise<CreateClientProbe>;
  /** The maximum number of standbys that a commit can wait for; null if there is no limit. */
  readonly acknowledgementsMax: number | null;
  /** Whether an asynchronous primary can slow its writers by making commits wait for a standby. */
  readonly canThrottle: boolean;
  /** The port at which clients connect directly to user databases. Absent if user databases are not supported. */
  readonly userDatabasePort?: number;
  /** The port at which standbys then accept read-only clients. */
  readonly readOnlyPort: number;
  /** The port between members, which nothing else at a site may use. */
  readonly replicationPort: number;
  /** The measured median time from detecting a failure until the new primary is promoted and followed. */
  readonly medianPromotionMs: number;
  /** If absent, a lab cannot drill user databases. */
  readonly ledgerInstaller?: () => Promise<LedgerInstaller>;
  /** If absent, the only backup scenario that a lab can drill is the loss of a site. */
  readonly dataFaultInjector?: () => Promise<DataFaultInjector>;
}

export interface DataDirectoryLayout {
  readonly product: string;
  /** A file that every data directory of this engine contains. */
  readonly markerFile: string;
  /** The subdirectories that receive the latest writes. */
  readonly recentWriteDirectories: readonly string[];
  /** Matches the server's PID file, which a clean shutdown removes. */
  readonly pidFilePattern: RegExp;
}

interface BackupFacts {
  readonly driver: () => Promise<AnyBackupDriver>;
  /** The product has no log that can be archived, so writes since the last base backup are lost with the database. */
  readonly baseBackupsOnly?: true;
  /** If absent, `outlast restore-rows` is refused. */
  readonly rowRestoreDriver?: () => Promise<RowRestoreDriver>;
  /** If absent, `outlast restore --over` is refused. */
  readonly dataDirectory?: DataDirectoryLayout;
}

interface CommitCheckFacts {
  /** The schemes that name one instance, if not all of the product's do. */
  readonly schemes?: readonly string[];
  /** Returns what the check needs and the URL lacks, or null. */
  readonly urlProblem?: (url: TargetUrl) => string | null;
  readonly driver: () => Promise<CommitCheckDriver>;
}

const needsDatabase = ({ scheme, path }: TargetUrl): string | null =>
  path === ""
    ? `the URL must name the database for the check's record: write ${scheme}://HOST/DATABASE`
    : null;

interface Product {
  /** The schemes of the URLs at which the product is measured and backed up. */
  readonly schemes?: readonly string[];
  readonly run?: ConsensusFacts | ActiveActiveFacts | PrimaryStandbyFacts;
  readonly measure?: () => Promise<OpenTarget>;
  readonly site?: () => Promise<OpenSiteTarget>;
  readonly commit?: CommitCheckFacts;
  readonly backup?: BackupFacts;
  /** Needs neither `run` nor `backup`. */
  readonly rehearse?: () => Promise<RehearsalDriver>;
  /** Only for a product with `run`. */
  readonly survey?: () => Promise<SurveyDatabase>;
}

const ETCD_SINGLE_MEMBER: PrimaryStandbyFacts = {
  strategy: "transaction-replication",
  versionPattern: /^\d+\.\d+\.\d+$/,
  versionsDescription: 'such as "3.6.16"',
  processName: "etcd",
  acknowledgementsMax: 1,
  canThrottle: true,
  replicationPort: 2380,
  readOnlyPort: 2381,
  medianPromotionMs: 700,
  engine: async () => (await import("./etcd/single-member.ts")).singleMemberEtcd,
  client: async () => (await import("./etcd/client.ts")).etcdEngineClient,
  clientProbe: async () => (await import("./etcd/client-probe.ts")).etcdClientProbe,
};

const PRODUCTS = {
  etcd: {
    run: {
      strategy: "distributed",
      consistency: "strong",
      versionPattern: /^\d+\.\d+\.\d+$/,
      versionsDescription: 'such as "3.6.16"',
      processName: "etcd",
      ports: [2379, 2380],
      electionTimings: async () => (await import("./etcd/cluster/timings.ts")).etcdTimings,
      engine: async () => (await import("./etcd/engine.ts")).etcdEngine,
      client: async () => (await import("./etcd/client.ts")).etcdEngineClient,
      clientProbe: ETCD_SINGLE_MEMBER.clientProbe,
      consistencyLevels: async () => (await import("./etcd/levels.ts")).etcdLevels,
      hasDistroPackages: true,
      imagePackages: () => [], // every image includes etcd
      onReplicatedVolume: ETCD_SINGLE_MEMBER,
      withColdSite: {
        ...ETCD_SINGLE_MEMBER,
        userDatabasePort: 2379,
        engine: async () => (await import("./etcd/cold/engine.ts")).coldSiteEtcd,
        ledgerInstaller: async () => (await import("./etcd/cold/ledger-installer.ts")).etcdLedgerInstaller,
      },
    },
    schemes: ["etcd", "etcds"],
    measure: async () => (await import("./etcd/target/target.ts")).openEtcdTarget,
    commit: { driver: async () => (await import("./etcd/target/commit-check.ts")).etcdCommitCheck },
    backup: {
      driver: async () => (await import("./etcd/backup/driver.ts")).etcdBackupDriver,
      baseBackupsOnly: true,
    },
  },
  postgresql: {
    run: {
      strategy: "transaction-replication",
      versionPattern: /^1[5-8](?:\.\d{1,2})?$/,
      versionsDescription: 'such as "15" or "15.18", 15 to 18',
      processName: "postgres",
      hasDistroPackages: true,
      acknowledgementsMax: null,
      canThrottle: true,
      userDatabasePort: 5432,
      readOnlyPort: 5434,
      replicationPort: 5433,
      medianPromotionMs: 170,
      engine: async () => (await import("./postgresql/engine.ts")).postgresqlEngine,
      client: async () => (await import("./postgresql/client.ts")).postgresqlEngineClient,
      clientProbe: async () =>
        (await import("./postgresql/connection/client-probe.ts")).postgresqlClientProbe,
      consistencyLevels: async () => (await import("./postgresql/levels.ts")).postgresqlLevels,
      imagePackages: (series) => [`postgresql-${series}`, `postgresql-client-${series}`],
      ledgerInstaller: async () =>
        (await import("./postgresql/ledger-installer.ts")).postgresqlLedgerInstaller,
      dataFaultInjector: async () =>
        (await import("./postgresql/ledger-installer.ts")).postgresqlLedgerInstaller,
    },
    schemes: ["postgres", "postgresql"],
    measure: async () => (await import("./postgresql/target/target.ts")).openPostgresqlTarget,
    site: async () => (await import("./postgresql/target/site-target.ts")).openPostgresqlSiteTarget,
    commit: {
      driver: async () => (await import("./postgresql/target/commit-check.ts")).postgresqlCommitCheck,
    },
    survey: async () => (await import("./postgresql/target/survey.ts")).surveyPostgresql,
    rehearse: async () => (await import("./postgresql/backup/rehearsal/driver.ts")).postgresqlRehearsalDriver,
    backup: {
      driver: async () => (await import("./postgresql/backup/driver.ts")).postgresqlBackupDriver,
      rowRestoreDriver: async () =>
        (await import("./postgresql/backup/rows/driver.ts")).postgresqlRowRestoreDriver,
      dataDirectory: {
        product: "PostgreSQL",
        markerFile: "global/pg_control",
        recentWriteDirectories: ["global", "pg_wal"],
        pidFilePattern: /^postmaster\.pid$/,
      },
    },
  },
  "postgresql-pair": {
    run: {
      strategy: "distributed",
      consistency: "eventual",
      versionPattern: /^1[78](?:\.\d{1,2})?$/,
      versionsDescription:
        'that supports active/active replication, such as "18" or "17.10" (older versions cannot filter changes by replication origin)',
      processName: "postgres",
      ports: [5432],
      siteCountRange: [2, 2],
      ipv4Only: true,
      engine: async () => (await import("./postgresql/pair/engine.ts")).pairEngine,
      client: async () => (await import("./postgresql/pair/client.ts")).pairEngineClient,
      consistencyLevels: async () => (await import("./postgresql/pair/levels.ts")).pairLevels,
    },
  },
  cassandra: {
    run: {
      strategy: "distributed",
      consistency: "eventual",
      versionPattern: /^5\.0\.\d{1,2}$/,
      versionsDescription: 'such as "5.0.9"',
      processName: "java",
      ports: [9042, 7000],
      siteCountRange: [2, 9],
      hasConsistencyLevels: true,
      ipv4Only: true,
      memoryMb: 750,
      startupTimeoutMs: 240_000, // JIT warm-up on two cores, for a returning site at a low CPU priority
      engine: async () => (await import("./cassandra/engine.ts")).cassandraEngine,
      client: async () => (await import("./cassandra/client.ts")).cassandraEngineClient,
      consistencyLevels: async () => (await import("./cassandra/levels.ts")).cassandraLevels,
      repair: async () => (await import("./cassandra/repair.ts")).repairCassandra,
    },
    schemes: ["cassandra"],
    measure: async () => (await import("./cassandra/target/target.ts")).openCassandraTarget,
  },
  mariadb: {
    run: {
      strategy: "transaction-replication",
      versionPattern: /^(?:10\.11|11\.4|11\.8)(?:\.\d{1,2})?$/,
      versionsDescription: 'such as "10.11" or "10.11.19"; 10.11, 11.4 or 11.8',
      processName: "mariadbd",
      hasDistroPackages: true,
      acknowledgementsMax: 1, // semi-synchronous replication waits for any one replica
      canThrottle: false, // a standby has to reconnect whenever it starts or stops acknowledging
      replicationPort: 3307,
      userDatabasePort: 3306,
      readOnlyPort: 3308,
      medianPromotionMs: 1_300, // sealing takes a second of this
      engine: async () => (await import("./mariadb/engine.ts")).mariadbEngine,
      client: async () => (await import("./mariadb/client.ts")).mariadbEngineClient,
      clientProbe: async () => (await import("./mariadb/connection/client-probe.ts")).mariadbClientProbe,
      consistencyLevels: async () => (await import("./mariadb/levels.ts")).mariadbLevels,
      ledgerInstaller: async () => (await import("./mariadb/ledger-installer.ts")).mariadbLedgerInstaller,
    },
    schemes: ["mysql", "mariadb"],
    measure: async () => (await import("./mariadb/target/target.ts")).openMysqlTarget,
    commit: {
      urlProblem: needsDatabase,
      driver: async () => (await import("./mariadb/target/commit-check.ts")).mysqlCommitCheck,
    },
    rehearse: async () => (await import("./mariadb/backup/rehearsal/driver.ts")).mariadbRehearsalDriver,
    backup: {
      driver: async () => (await import("./mariadb/backup/driver.ts")).mariadbBackupDriver,
      rowRestoreDriver: async () => (await import("./mariadb/backup/rows/driver.ts")).mariadbRowRestoreDriver,
      dataDirectory: {
        product: "MariaDB",
        markerFile: "ibdata1",
        recentWriteDirectories: ["."],
        pidFilePattern: /\.pid$/,
      },
    },
  },
  mysql: {
    rehearse: async () => (await import("./mariadb/backup/rehearsal/driver.ts")).mysqlRehearsalDriver,
  },
  program: {
    run: {
      strategy: "transaction-replication",
      versionPattern: /^$/,
      versionsDescription: "to be omitted, because the plan's command determines it",
      processName: "",
      acknowledgementsMax: 1,
      canThrottle: true,
      replicationPort: 7411,
      readOnlyPort: 7412,
      medianPromotionMs: 300,
      engine: async () => (await import("./program/engine.ts")).programEngine,
      client: async () => (await import("./program/client.ts")).programClient,
      clientProbe: async () => (await import("./program/client-probe.ts")).programClientProbe,
    },
  },
  mongodb: {
    schemes: ["mongodb", "mongodb+srv"],
    measure: async () => (await import("./mongodb/target/target.ts")).openMongodbTarget,
    commit: {
      schemes: ["mongodb"],
      urlProblem: (url) =>
        url.path === "local"
          ? "MongoDB does not replicate the database local, so every member would pass: name another database"
          : needsDatabase(url),
      driver: async () => (await import("./mongodb/target/commit-check.ts")).mongodbCommitCheck,
    },
    rehearse: async () => (await import("./mongodb/rehearsal/driver.ts")).mongodbRehearsalDriver,
  },
  sqlite: {
    rehearse: async () => (await import("./sqlite/rehearsal/driver.ts")).sqliteRehearsalDriver,
  },
  redis: {
    schemes: ["redis", "rediss", "valkey", "valkeys"].flatMap((scheme) => [
      scheme,
      `${scheme}+sentinel`,
      `${scheme}-sentinel`, // as in Lettuce
      `${scheme}+cluster`,
    ]),
    measure: async () => (await import("./redis/target/target.ts")).openRedisTarget,
    commit: {
      schemes: ["redis", "rediss", "valkey", "valkeys"],
      urlProblem: ({ options }) =>
        options.get("wait")
          ? null
          : "an isolated Redis primary accepts writes: add ?wait=N for the number of replicas that must acknowledge, such as 1 of three sites, or 0 for none",
      driver: async () => (await import("./redis/target/commit-check.ts")).redisCommitCheck,
    },
  },
  consul: {
    schemes: ["consul", "consul+https"],
    measure: async () => (await import("./consul/target/target.ts")).openConsulTarget,
  },
  opensearch: {
    schemes: ["opensearch", "opensearch+https", "elasticsearch", "elasticsearch+https"],
    measure: async () => (await import("./opensearch/target/target.ts")).openOpenSearchTarget,
  },
  dynamodb: {
    schemes: ["dynamodb"],
    measure: async () => (await import("./dynamodb/target/target.ts")).openDynamoDbTarget,
  },
  kafka: {
    schemes: ["kafka"],
    measure: async () => (await import("./kafka/target/target.ts")).openKafkaTarget,
  },
  zookeeper: {
    schemes: ["zookeeper"],
    measure: async () => (await import("./zookeeper/target/target.ts")).openZookeeperTarget,
  },
  http: {
    schemes: ["http", "https"],
    measure: async () => (await import("./http/target/target.ts")).openHttpApplication,
  },
  amqp: {
    schemes: ["amqp", "amqps"],
    measure: async () => (await import("./amqp/target/target.ts")).openAmqpTarget,
  },
  files: {
    schemes: ["file"],
    measure: async () => (await import("./files/target/target.ts")).openFileTarget,
    backup: {
      driver: async () => (await import("./files/backup/driver.ts")).fileBackupDriver,
      baseBackupsOnly: true,
    },
  },
} as const satisfies Readonly<Record<string, Product>>;

type Products = typeof PRODUCTS;

type Listed<Name extends EngineKind> = Name;

/** The rows with `run`. A row that is missing from ENGINE_KINDS does not compile, and neither does the reverse. */
type RunnableProduct = Listed<
  {
    [Name in keyof Products]: Products[Name] extends { readonly run: unknown } ? Name : never;
  }[keyof Products]
>;

const rows: readonly (readonly [string, Product])[] = Object.entries(PRODUCTS);

export const engineFacts = (
  kind: RunnableProduct,
): ConsensusFacts | ActiveActiveFacts | PrimaryStandbyFacts => PRODUCTS[kind].run;

/** The URL schemes that can be measured. */
export const TARGET_SCHEMES = rows.flatMap(([, { schemes = [], measure }]) =>
  measure === undefined ? [] : schemes,
);

/** Loads the test client for URLs of this scheme (parseTargetUrl), or returns null if there is none. */
export const openTargetFor = async (scheme: string): Promise<OpenTarget | null> =>
  (await rows.find(([, { schemes }]) => schemes?.includes(scheme))?.[1].measure?.()) ?? null;

/** The products whose active/active sites can be measured. */
export const SITE_TARGETS = rows.flatMap(([, { schemes = [], site }]) =>
  site === undefined ? [] : [{ schemes, load: site }],
);

const COMMIT_CHECKS = rows.flatMap(([, { schemes = [], commit }]) =>
  commit === undefined ? [] : [{ schemes, ...commit }],
);

export const COMMIT_CHECK_SCHEMES = COMMIT_CHECKS.flatMap(({ schemes }) => schemes);

export const commitCheckFor = (scheme: string): CommitCheckFacts | undefined =>
  COMMIT_CHECKS.find(({ schemes }) => schemes.includes(scheme));

/** The engines whose running servers can be surveyed. */
export const SURVEYED_ENGINES = rows.flatMap(([name, { schemes = [], survey }]) =>
  survey === undefined ? [] : [{ engine: name as EngineKind, schemes, survey }],
);

/** The products that can be backed up. `engine` is the name that backup records store. */
export const BACKUP_ENGINES = rows.flatMap(([engine, { schemes = [], backup }]) =>
  backup === undefined ? [] : [{ engine, schemes, ...backup }],
);

export const backupFacts = (engine: string | undefined) =>
  BACKUP_ENGINES.find((row) => row.engine === engine);

/** The products whose backups can be rehearsed. `engine` is the name that results store. */
export const REHEARSAL_ENGINES = rows.flatMap(([engine, { rehearse }]) =>
  rehearse === undefined ? [] : [{ engine, load: rehearse }],
);

export const rehearsalDriverFor = async (engine: string): Promise<RehearsalDriver | undefined> =>
  await REHEARSAL_ENGINES.find((row) => row.engine === engine)?.load();
