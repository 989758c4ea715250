// Runs inside the namespaces of test/support/rig/run-rig.ts: a distributed etcd workload of an earlier release is upgraded and
// secured while a client writes through every front-end. 'outlast secure' is killed in the middle of every step. Prints one JSON line.
import { fileURLToPath } from "node:url";
import { journalKey } from "../../../src/core/api/ledger-keys.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { type Plan, PORTS } from "../../../src/core/plan/plan.ts";
import { etcdEngineClient } from "../../../src/engines/etcd/client.ts";
import { ETCD_PORTS } from "../../../src/engines/etcd/ports.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { newJoinToken } from "../../../src/platform/certificates/join-token.ts";
import { loadTlsIdentity } from "../../../src/platform/certificates/load-identity.ts";
import { writeJoinToken } from "../../../src/platform/certificates/token-directory.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { startClientProcess } from "../../support/rig/client-process.ts";
import { runRigDrill } from "../../support/rig/rig-drill.ts";
import { RIG_SITES, rigAddressOf } from "../../support/rig/sites.ts";
import { ledger, type WriteAttempt, writeAtAll } from "../../support/rig/two-clients.ts";
import { longestGapMs } from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";
import { clearTextPortsOf, securingRig, WITHIN_MS } from "./securing.ts";

export interface SecureEtcdReport {
  readonly clearTextPortsBefore: number;
  readonly kills: number;
  readonly clearTextPorts: readonly string[];
  readonly acknowledged: number;
  readonly missing: number;
  readonly longestGapMs: number;
}

const [role = "", directory = "", released = ""] = process.argv.slice(2);
const { releases, planFile, certificatesOf, agentOptions, run, untilStatusPasses, secureWithKills } =
  securingRig(directory, released);
const LISTENING = [PORTS.agent, ETCD_PORTS.client, ETCD_PORTS.peer];

async function drill(agents: RigAgents): Promise<SecureEtcdReport> {
  const writes: WriteAttempt[] = [];
  const client = await startClientProcess<WriteAttempt>(
    [process.execPath, fileURLToPath(import.meta.url), "write"],
    (attempt) => {
      if (attempt.outcome === "ok") writes.push(attempt);
    },
  );
  function untilAllSitesWrite(): Promise<unknown> {
    const from = writes.length;
    return until(
      "every site writes",
      WITHIN_MS,
      () => new Set(writes.slice(from).map(({ site }) => site)).size === 3,
    );
  }
  await untilAllSitesWrite();
  for (const site of RIG_SITES) {
    await releases.replaceAgent(agents, site, "this");
    await until("only TLS is missing", WITHIN_MS, async () =>
      (await run("status")).includes("TLS_NOT_ENABLED"),
    );
    await untilAllSitesWrite();
  }
  const clearTextPortsBefore = (await clearTextPortsOf(RIG_SITES, LISTENING)).length;

  const plan = await loadPlan(planFile);
  const token = newJoinToken(plan.name);
  for (const holder of ["shared", ...RIG_SITES]) await writeJoinToken(certificatesOf(holder), token);
  const securingFrom = writes.length;
  const kills = await secureWithKills(agents, RIG_SITES, "london");
  await untilStatusPasses();
  const whileSecuring = writes.slice(securingFrom).map(({ doneMs }) => ({ atMs: doneMs }));

  await agents.lose("paris");
  await agents.comeBack("paris");
  await untilStatusPasses();
  await untilAllSitesWrite();
  await client.stop(0);
  await client.read;
  await loadTlsIdentity(plan, { certificates: certificatesOf("shared") }, null, clock);
  const reader = etcdEngineClient({ name: "paris", address: rigAddressOf("paris") });
  let missing = 0;
  for (const { key } of writes) {
    const value = orThrow(await reader.read(journalKey(key), "linearizable", AbortSignal.timeout(10_000)));
    if (value.value === null) missing += 1;
  }
  return {
    clearTextPortsBefore,
    kills,
    clearTextPorts: await clearTextPortsOf(RIG_SITES, LISTENING),
    acknowledged: writes.length,
    missing,
    longestGapMs: longestGapMs(whileSecuring),
  };
}

const change = ({ certificates: _unknownToTheRelease, ...plan }: Plan): Plan => plan;
if (role === "write") await writeAtAll(RIG_SITES, 5, ledger());
else
  await runRigDrill(
    directory,
    { ...agentOptions, frontend: true, listRole: [], example: "etcd", change },
    drill,
  );
