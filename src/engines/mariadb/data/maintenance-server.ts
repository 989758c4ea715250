// Starts a stopped member's server for maintenance, without networking and with its socket in a private directory. The
// server is shut down cleanly when the body returns.
import type { Outcome } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { EngineInstallation, MemberSpec } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { createServerDirectory, waitForMemberServer } from "../../shared/temporary-server.ts";
import { type MariadbPool, startMariadbPool } from "../connection/pool.ts";
import { mariadbArguments, type MariadbSettings } from "../launch.ts";
import { AGENT_ACCOUNT } from "../layout.ts";
import { startTemporaryMariadb } from "../temporary-server.ts";

/** Includes crash recovery, which can take many minutes with a large redo log. */
const START_MAX_MS = 3_600_000;
const STOP_GRACE_MS = 600_000;

export interface MaintenanceServer {
  readonly installed: EngineInstallation;
  readonly member: MemberSpec;
  /** The data directory, which may be a staging directory. */
  readonly datadir: string;
  /** Overrides the agent's account, which a new data directory does not have yet. */
  readonly user?: string;
  readonly settings?: MariadbSettings;
  readonly clock: Clock;
}

export async function withMaintenanceServer<T>(
  { installed, member, datadir, user = AGENT_ACCOUNT, settings = {}, clock }: MaintenanceServer,
  signal: AbortSignal,
  body: (connections: MariadbPool, socketFile: string, signal: AbortSignal) => Promise<Outcome<T>>,
): Promise<Outcome<T>> {
  const where = `site ${member.name}, ${datadir}`;
  await using directory = await createServerDirectory(null);
  // The data is discarded after anything but a clean shutdown, so the binlog need not be flushed either.
  const overrides = { "sync-binlog": "0", ...settings, "read-only": "OFF", tmpdir: datadir };
  await using server = await startTemporaryMariadb(
    (required) => mariadbArguments(installed, member, datadir, { ...overrides, ...required }),
    directory.path,
    { member },
  );
  await using connections = startMariadbPool({
    endpoint: { socketFile: server.socket },
    user,
    ...(user === AGENT_ACCOUNT && member.passwordFile !== undefined
      ? { passwordFile: member.passwordFile }
      : {}),
    where,
    connectionsMax: 1,
    sessionSettings: "sql_log_bin=0",
  });
  const serverSignal = AbortSignal.any([signal, server.exited]);
  const starting = AbortSignal.any([serverSignal, AbortSignal.timeout(START_MAX_MS)]);
  const probe = () => connections.query({ text: "SELECT 1", readOnly: true }, starting);
  const what = "could not start MariaDB without networking for maintenance";
  const ready = await waitForMemberServer(probe, { what, where }, clock, starting);
  const result = ready.kind === "done" ? await body(connections, server.socket, serverSignal) : ready;
  if ((await server.stop(STOP_GRACE_MS)) || result.kind !== "done") return result;
  return definiteFailure(
    "NOT_ENDED_IN_ORDER",
    "MariaDB did not shut down cleanly after maintenance, so its data may be incomplete",
    where,
    "check alone.log, next to the data directory",
  );
}
