// Backs up a plan's own PostgreSQL server if the plan names no source. Each site's scheduler connects to its local server as the
// agent does, which needs no password. That connection bypasses the fence, so a scheduler works only while its site admits clients.
import { connect } from "node:net";
import { OutlastError } from "../../../core/outcome.ts";
import { fencedEngineAddress } from "../../../core/plan/site-address.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import type { BackupRepository } from "../../../engines/backup/repository-contract.ts";
import { AGENT_ROLE, MAINTENANCE_DATABASE } from "../../../engines/postgresql/layout.ts";
import { POSTGRESQL_PORTS } from "../../../engines/postgresql/ports.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { makeDirectory, readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { localAddresses } from "../../../platform/runtime/local-addresses.ts";
import { join } from "node:path";

/** `siteAddress` is that of any site, and only decides between IPv4 and IPv6. */
export const localSourceUrl = (siteAddress: string): string =>
  `postgres://${AGENT_ROLE}@${hostPort(fencedEngineAddress(siteAddress), POSTGRESQL_PORTS.readWrite)}/${MAINTENANCE_DATABASE}?target_session_attrs=primary&sslmode=disable`;

export const NOT_THE_PRIMARY =
  "this machine is not the serving primary; backups are taken at the primary's site";

const PROBE_TIMEOUT_MS = 3_000;

/** Whether this machine is one of the sites, and its fence admits a client. */
export function isServingPrimary(siteAddresses: readonly string[]): Promise<boolean> {
  const host = localAddresses().find((address) => siteAddresses.includes(address));
  if (host === undefined) return Promise.resolve(false);
  return new Promise((resolve) => {
    const socket = connect({ host, port: POSTGRESQL_PORTS.readWrite, timeout: PROBE_TIMEOUT_MS });
    const finish = (isServing: boolean) => () => {
      socket.destroy();
      resolve(isServing);
    };
    socket.on("connect", finish(true)).on("error", finish(false)).on("timeout", finish(false));
  });
}

/** Holds the location of the repository that this scheduler last opened. */
const OPENED_FILE = "repository-location";
const POLL_MS = 5_000;

interface RepositoryCreation {
  readonly repository: BackupRepository;
  /** The scheduler's work directory. */
  readonly directory: string;
  readonly isServing: () => Promise<boolean>;
  /** Called before the first wait, because the other sites may not be installed yet. */
  readonly onWaiting: () => Promise<void>;
  readonly progress: (line: string) => void;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/**
 * Resolves when the repository exists. Only the primary's site creates it, because concurrent runs of `restic init` overwrite each
 * other's keys. A repository that was opened before is never created again, so an unmounted disk or a deletion is noticed.
 */
export async function openOrCreateRepository(task: RepositoryCreation): Promise<void> {
  const { repository, directory, progress, clock, signal } = task;
  const file = join(directory, OPENED_FILE);
  const wasOpened = (await readText(file)) === repository.location;
  for (let polls = 0; ; polls += 1) {
    try {
      await repository.records(null, signal);
      break;
    } catch (cause) {
      const isMissing = cause instanceof OutlastError && cause.failure.code === "REPOSITORY_MISSING";
      if (!isMissing || wasOpened) throw cause;
    }
    if (await task.isServing()) {
      await repository.initialise(signal);
      progress(`initialised repository ${repository.location}`);
      break;
    }
    if (polls === 0) {
      progress(`waiting for the primary's site to initialise the repository ${repository.location}`);
      await task.onWaiting();
    }
    await clock.sleep(POLL_MS, signal);
  }
  await makeDirectory(directory, 0o700);
  await writeFileAtomic(file, repository.location);
}
