// Defines what a machine is installed as, and the installation's paths. A machine hosts one site or gateway of one
// plan, because all plans use the same ports, routing rules and private address behind the fence.
import { join } from "node:path";
import { gatewayMemberName, hostMemberName } from "../../core/plan/east-west.ts";
import {
  INSTALL_RECORD_FILE,
  INSTALLED_CACHE_DIRECTORY,
  INSTALLED_PLAN_FILE,
  INSTALLED_STATE_DIRECTORY as STATE,
} from "../../platform/runtime/directories.ts";

export interface InstallTarget {
  /** A site runs an agent and a DNS server. A client region runs a gateway. A host only joins the tunnel. */
  readonly kind: "site" | "region" | "host";
  readonly name: string;
}

export const sameInstallTarget = (one: InstallTarget, other: InstallTarget): boolean =>
  one.kind === other.kind && one.name === other.name;

export const tunnelMemberName = ({ kind, name }: InstallTarget): string =>
  kind === "site" ? name : kind === "region" ? gatewayMemberName(name) : hostMemberName(name);

export const AGENT_SERVICE = "outlast-agent.service";
export const BACKUP_SERVICE = "outlast-backup.service";
export const TUNNEL_SERVICE = "outlast-eastwest.service";

/** The system user that agents, engines and DNS servers run as, unless another user owns the site's data. */
export const SERVICE_ACCOUNT = "outlast";

const CONFIGURATION = "/etc/outlast";

export const INSTALL_PATHS = {
  configuration: CONFIGURATION,
  plan: INSTALLED_PLAN_FILE,
  /** The backup role's password, in PostgreSQL's pgpass format. */
  backupPasswords: join(CONFIGURATION, "pgpass"),
  units: "/etc/systemd/system",
  state: STATE,
  /** Records what install has created, so that uninstall removes exactly that. */
  record: INSTALL_RECORD_FILE,
  /** Has one such record for each timer. */
  timers: join(STATE, "timers"),
  /** Has one such record, and the connection string, for each watcher. */
  watchers: join(STATE, "watchers"),
  /** Holds engines and tools that the distribution lacks. It is also the system user's home directory. */
  cache: INSTALLED_CACHE_DIRECTORY,
} as const;

/** Includes the workload's name, so that data left by an earlier workload is never mistaken for this one's. */
export const installedDataDirectory = (workload: string): string => join(STATE, "agent", workload);
/** Holds what the backup scheduler has received but not yet uploaded, and its restore tests. */
export const installedBackupDirectory = (workload: string): string => join(STATE, "backup", workload);
export { installedBalancerDirectory } from "../../platform/runtime/directories.ts";
