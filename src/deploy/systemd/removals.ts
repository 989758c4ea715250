// Computes what uninstall removes: only what the installation record lists, and only if it is unmodified. Pure.
import { defaultTunnelDirectory } from "../../network/east-west/plan/local-member.ts";
import { JOIN_TOKEN_FILE } from "../../platform/certificates/join-token.ts";
import { CERTIFICATES_DIRECTORY } from "../../platform/runtime/directories.ts";
import { spoolDirectory } from "../../storage/proof/unsent.ts";
import { keptSpoolWarning, remainingSlotWarnings } from "./backup-remains.ts";
import type { ServiceStates } from "./changes.ts";
import {
  installedBackupDirectory,
  installedBalancerDirectory,
  INSTALL_PATHS,
  TUNNEL_SERVICE,
} from "./layout.ts";
import { type InstallRecord, wasWrittenByInstall } from "./install-record.ts";

export interface InstalledState {
  readonly files: Readonly<Record<string, string>>;
  readonly services: ServiceStates;
  /** The recorded directories that exist. */
  readonly directories: readonly string[];
  /** Whether to delete the data too, which the user confirms by typing the workload's name. */
  readonly withData: boolean;
  readonly hasData: boolean;
  readonly hasJoinToken?: boolean;
  /** Whether the backup scheduler has left WAL or binlog that it could not archive. Known only once it has stopped. */
  readonly hasSpool?: boolean;
}

export type UninstallStep =
  | { readonly action: "stop"; readonly service: string }
  | { readonly action: "file" | "data"; readonly path: string }
  /** Takes a site's join token out of use, without deleting it. */
  | { readonly action: "token"; readonly path: string }
  /** A "tree" holds downloads, the last route, the backup scheduler's work directory or the tunnel's state. */
  | { readonly action: "tree"; readonly path: string; readonly isKeptWithSpool?: true }
  /** Removes the site from its etcd cluster, because a site without data must not vote. */
  | { readonly action: "leave"; readonly cluster: NonNullable<InstallRecord["cluster"]> }
  /** Only if the directory is empty. */
  | { readonly action: "folder"; readonly path: string }
  /** Unmounts a volume that a killed agent left mounted. */
  | { readonly action: "unmount"; readonly path: string }
  /** Removes the rules and routes that fence the database's address. */
  | { readonly action: "fence" }
  /** Removes the tunnel's interface and rules, which outlive its service. */
  | { readonly action: "tunnel" }
  /** Only if the user owns no more files. */
  | { readonly action: "account"; readonly name: string };

export interface UninstallPlan {
  readonly removals: readonly UninstallStep[];
  /** Messages that explain what is kept. */
  readonly keptMessages: readonly string[];
  /** The record to keep afterwards, or null if nothing of ours remains. */
  readonly remainingRecord: InstallRecord | null;
}

export function planUninstall(record: InstallRecord, installed: InstalledState): UninstallPlan {
  const { dataDirectory, account } = record;
  const files = Object.keys(record.files).filter((path) => installed.files[path] !== undefined);
  const unmodified = files.filter((path) => wasWrittenByInstall(record, path, installed.files[path] ?? ""));
  const spool = installedBackupDirectory(record.workload);
  const keepsSpool = installed.hasSpool === true && !installed.withData;
  // The scheduler's user could not create these again. The cache is its home directory, and may hold restic and SSH keys.
  const spoolNeeds = [spool, INSTALL_PATHS.cache, spoolDirectory(record.runsAs ?? "root")];
  const mayKeepSpool = installed.directories.includes(spool) && !installed.withData;
  const directories = installed.directories.filter((path) => !(keepsSpool && spoolNeeds.includes(path)));
  const trees = directories.filter((path) =>
    [
      INSTALL_PATHS.cache,
      installedBalancerDirectory(record.workload),
      spool,
      defaultTunnelDirectory(record.workload),
    ].includes(path),
  );
  const keepsData = dataDirectory !== null && installed.hasData && !installed.withData;
  const token = installed.hasJoinToken === true ? `${CERTIFICATES_DIRECTORY}/${JOIN_TOKEN_FILE}` : null;
  const keepsToken = token !== null && record.target.kind === "site" && record.engine !== null;
  return {
    removals: [
      ...record.services
        .filter((service) => {
          const state = installed.services?.[service];
          return state !== undefined && (state.enabled || state.running);
        })
        .map((service) => ({ action: "stop" as const, service })),
      ...(dataDirectory !== null && record.mountsDisk && installed.hasData
        ? [{ action: "unmount" as const, path: dataDirectory }]
        : []),
      ...(record.services.length > 0 && record.engine !== null && record.target.kind !== "host"
        ? [{ action: "fence" as const }]
        : []),
      ...unmodified.map((path) => ({ action: "file" as const, path })),
      ...(dataDirectory !== null && installed.hasData && installed.withData
        ? [
            ...(record.cluster === null ? [] : [{ action: "leave" as const, cluster: record.cluster }]),
            { action: "data" as const, path: dataDirectory },
          ]
        : []),
      // After "leave", which needs the tunnel.
      ...(record.services.includes(TUNNEL_SERVICE) ? [{ action: "tunnel" as const }] : []),
      ...trees.map((path) => ({
        action: "tree" as const,
        path,
        ...(mayKeepSpool && spoolNeeds.includes(path) ? { isKeptWithSpool: true as const } : {}),
      })),
      ...(token === null || keepsData || keepsSpool
        ? []
        : keepsToken
          ? [{ action: "token" as const, path: token }]
          : [
              { action: "file" as const, path: token },
              { action: "folder" as const, path: CERTIFICATES_DIRECTORY },
            ]),
      // Children before parents.
      ...directories
        .filter((path) => !trees.includes(path))
        .toReversed()
        .map((path) => ({ action: "folder" as const, path })),
      ...(account === null || keepsData || keepsSpool ? [] : [{ action: "account" as const, name: account }]),
    ],
    keptMessages: [
      ...files
        .filter((path) => !unmodified.includes(path))
        .map((path) => `${path} is kept, because it has been modified since it was installed`),
      ...(keepsData
        ? [
            `${dataDirectory} is kept, with the data of ${record.workload}: 'outlast uninstall --with-data ${record.workload}' removes it`,
          ]
        : []),
      ...(keepsData && account !== null ? [`the user ${account} is kept, because it owns the data`] : []),
      ...(keepsToken
        ? [
            `the join token is kept in ${CERTIFICATES_DIRECTORY}, because it opens the backups and admits a site: delete it if this machine is not to rejoin and you have another copy`,
          ]
        : []),
      ...remainingSlotWarnings(record, installed.files[INSTALL_PATHS.plan]),
      ...(keepsSpool ? [keptSpoolWarning(record)] : []),
    ],
    remainingRecord: keepsData || keepsSpool ? { ...record, files: {}, services: [] } : null,
  };
}
