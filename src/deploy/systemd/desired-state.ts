// Describes the desired state of a machine that hosts a site or gateway. Pure.
import { SPOOL_DIRECTORY, spoolDirectory } from "../../storage/proof/unsent.ts";
import { dirname } from "node:path";
import type { EngineKind } from "../../core/plan/plan.ts";
import { defaultTunnelDirectory } from "../../network/east-west/plan/local-member.ts";
import { installedBackupDirectory, INSTALL_PATHS, type InstallTarget } from "./layout.ts";
import type { InstallRecord } from "./install-record.ts";
import { NEEDRESTART_DIRECTORIES, NEEDRESTART_EXCLUSION } from "./needrestart.ts";
import { type ServiceCommand, type SystemdUnit, buildSystemdUnits } from "./units.ts";

export interface DesiredDirectory {
  readonly path: string;
  readonly mode: number;
  /** Null means root. */
  readonly owner: string | null;
  /** The directory belongs to another program. It is created if it is missing, and otherwise left as it is. */
  readonly isShared?: true;
}

export interface DesiredFile {
  readonly path: string;
  readonly text: string;
  /** Only root and this user's group may read the file. If absent, everybody may. */
  readonly reader?: string;
}

export interface DesiredInstall {
  readonly workload: string;
  /** Null if the plan consists of a balancer alone. */
  readonly engine: EngineKind | null;
  readonly target: InstallTarget;
  /** The system user that must exist, or null if none is needed. */
  readonly account: string | null;
  /** Whether root created the data directory by adopting a server. Its ownership then passes to the account. */
  readonly isAdopted: boolean;
  readonly dataDirectory: string | null;
  /** Whether the data is on a volume that the agent mounts. */
  readonly mountsDisk: boolean;
  readonly cluster: InstallRecord["cluster"];
  /** Parents come first. */
  readonly directories: readonly DesiredDirectory[];
  /** The files are writable only by root. */
  readonly files: readonly DesiredFile[];
  readonly units: readonly SystemdUnit[];
}

export interface DesiredInstallOptions {
  readonly workload: string;
  readonly engine: EngineKind | null;
  readonly target: InstallTarget;
  readonly planText: string;
  readonly program: ServiceCommand;
  readonly dataDirectory: string;
  readonly balancerDirectory: string;
  readonly hasBackups: boolean;
  readonly backsUpEtcdOverTls?: boolean;
  readonly keepsProofRecords?: boolean;
  readonly hasTunnel?: boolean;
  readonly hasDnf?: boolean;
  readonly cluster: InstallRecord["cluster"];
  readonly account: string;
  readonly isAdopted: boolean;
  readonly mountsDisk: boolean;
}

/** The RPM refuses its own removal too late: by then dnf is committed to removing nftables and its other dependencies. */
export const DNF_PROTECTION = { path: "/etc/dnf/protected.d/outlast.conf", text: "outlast\n" } as const;

const WORLD_READABLE_MODE = 0o755;
const OWNER_ONLY_MODE = 0o700;

export function desiredInstall(options: DesiredInstallOptions): DesiredInstall {
  const { workload, target, dataDirectory, balancerDirectory } = options;
  const isBalancerOnly = options.engine === null;
  const hasAgent = target.kind === "site" && !isBalancerOnly;
  const owner = isBalancerOnly || (hasAgent && !options.mountsDisk) ? options.account : null;
  const units = buildSystemdUnits({
    ...options,
    isBalancerOnly,
    runsApplication: options.mountsDisk && options.engine === "program",
  });
  const spool = installedBackupDirectory(workload);
  const tunnel = defaultTunnelDirectory(workload);
  const inState = (path: string): DesiredDirectory[] =>
    path.startsWith(`${INSTALL_PATHS.state}/`)
      ? [{ path: dirname(path), mode: WORLD_READABLE_MODE, owner: null }]
      : [];
  return {
    workload,
    engine: options.engine,
    target,
    account: owner,
    isAdopted: options.isAdopted,
    dataDirectory: hasAgent ? dataDirectory : null,
    mountsDisk: options.mountsDisk,
    cluster: options.cluster,
    directories: [
      { path: INSTALL_PATHS.configuration, mode: WORLD_READABLE_MODE, owner: null },
      { path: INSTALL_PATHS.state, mode: WORLD_READABLE_MODE, owner: null },
      { path: INSTALL_PATHS.cache, mode: WORLD_READABLE_MODE, owner },
      ...(hasAgent ? [...inState(dataDirectory), { path: dataDirectory, mode: OWNER_ONLY_MODE, owner }] : []),
      ...(target.kind === "host"
        ? []
        : [...inState(balancerDirectory), { path: balancerDirectory, mode: OWNER_ONLY_MODE, owner }]),
      ...(options.hasTunnel === true
        ? [...inState(tunnel), { path: tunnel, mode: OWNER_ONLY_MODE, owner: null }]
        : []),
      ...(hasAgent && options.hasBackups
        ? [...inState(spool), { path: spool, mode: OWNER_ONLY_MODE, owner }]
        : []),
      ...(hasAgent && options.hasBackups && options.keepsProofRecords === true
        ? [
            { path: SPOOL_DIRECTORY, mode: WORLD_READABLE_MODE, owner: null },
            { path: spoolDirectory(options.account), mode: WORLD_READABLE_MODE, owner },
          ]
        : []),
      // Also without needrestart, which may be installed later.
      ...NEEDRESTART_DIRECTORIES.map((path) => ({
        path,
        mode: WORLD_READABLE_MODE,
        owner: null,
        isShared: true as const,
      })),
    ],
    files: [
      // A hook's URL or a program's arguments may hold a secret.
      { path: INSTALL_PATHS.plan, text: options.planText, reader: owner ?? "root" },
      ...units.map(({ name, text }) => ({ path: `${INSTALL_PATHS.units}/${name}`, text })),
      NEEDRESTART_EXCLUSION,
      ...(options.hasDnf === true ? [DNF_PROTECTION] : []),
    ],
    units,
  };
}
