// Loads the drill that a release recorded.
import { readdirSync } from "node:fs";
import { type LoadedEvidence, loadEvidence } from "../../../src/verify/evidence/load-evidence.ts";

/** A PostgreSQL failover. */
export const FAILOVER_RELEASE = "fd6f9ec4";
/** A PostgreSQL failover, from before results listed their clients. */
export const LEGACY_FAILOVER_RELEASE = "d88d707";
/** A partitioned etcd follower behind a port check. */
export const PORT_CHECK_RELEASE = "5e3f597";

export function recordedDrill(release: string): Promise<LoadedEvidence> {
  const root = `test/released/${release}/evidence`;
  return loadEvidence(root, readdirSync(root)[0] ?? "");
}
