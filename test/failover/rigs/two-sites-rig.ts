// Runs inside the namespaces of test/support/rig/run-rig.ts: two sites without a witness, and a client that writes to whichever
// site acknowledges. An operator declares a site lost, once correctly and once while it is only isolated and still
// serves local clients. Prints one JSON line.
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { loadMemberClient } from "../../../src/strategies/wiring/engine-drivers.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { type RigAgents } from "../../support/rig/agents.ts";
import { startClientProcess } from "../../support/rig/client-process.ts";
import { missingWritesAt, logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { rigAddressOf, isolateRigSite, reconnectRigSite, type RigSiteName } from "../../support/rig/sites.ts";
import { type AcknowledgedWrite, printWrittenIds, runWriter } from "../../support/rig/writer.ts";
import { until } from "../../support/until.ts";

const [role = "main", directory = ""] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const HOLDERS = ["paris", "frankfurt"] as const;
const acknowledged: AcknowledgedWrite[] = [];

const firstOf = (site: RigSiteName, afterMs: number, limitMs: number) =>
  until(
    `${site} acknowledges`,
    limitMs,
    () => acknowledged.find((each) => each.site === site && each.atMs > afterMs) ?? null,
    20,
  );

const missing = (agents: RigAgents) => missingWritesAt(HOLDERS, agents, acknowledged);

/** Waits until both sites are up and commits wait for the standby again. Returns the primary. */
async function together(agents: RigAgents): Promise<RigSiteName> {
  await until("commits wait for the standby", 90_000, async () => {
    const all = await Promise.all(HOLDERS.map((site) => agents.status(site)));
    const counts = all.filter((each) => each?.recovery?.primaryship?.acknowledgements === 1);
    const reads = all.filter((each) => (each?.recovery?.store.readAgeMs ?? 9e9) < 2_000);
    return counts.length === 2 && reads.length === 2 ? true : null;
  });
  return (await agents.untilHealthy(30_000)).primary;
}

/** Fails one site, and returns the downtime until the other continues alone. */
async function goesOnWithout(agents: RigAgents, lost: RigSiteName, other: RigSiteName): Promise<number> {
  const fromMs = clock.nowMs();
  await agents.lose(lost);
  await until("it goes on alone", 20_000, async () => {
    const epochStatus = (await agents.status(other))?.recovery?.primaryship;
    return epochStatus?.acknowledgements === 0 ? true : null;
  });
  const again = await firstOf(other, clock.nowMs(), 10_000);
  await agents.comeBack(lost);
  await together(agents);
  return Math.round(again.atMs - fromMs);
}

const main = () =>
  runRigDrill(
    directory,
    {
      frontend: false,
      listRole: [process.execPath, self, "list"],
      example: "postgresql-two-sites",
    },
    drill,
  );

async function drill(agents: RigAgents): Promise<unknown> {
  const began = await agents.untilHealthy(40_000);
  const writer = await startClientProcess<AcknowledgedWrite>([process.execPath, self, "write"], (one) => {
    acknowledged.push(one);
  });
  await until("writes are acknowledged", 10_000, () => acknowledged[0] ?? null);
  const lost = ["--lost", "paris", "--reason", "fire"];
  const notLost = await agents.runCli("frankfurt", "failover", ...lost, "--allow-data-loss");
  logProgress(`it is not lost: ${notLost.code} ${notLost.stderr}`);
  const standbyLost = { goesOnMs: await goesOnWithout(agents, "frankfurt", "paris") };
  logProgress(`the standby was lost: ${JSON.stringify(standbyLost)}`);

  let fromMs = clock.nowMs();
  await agents.lose("paris");
  await clock.sleep(5_000); // more than twice as long as a failover takes
  const byItself = acknowledged.filter(({ site, atMs }) => site === "frankfurt" && atMs > fromMs).length;
  const recovery = (await agents.status("frankfurt"))?.recovery;
  const refused = await agents.runCli("frankfurt", "failover", ...lost);
  logProgress(`refused: ${refused.code} ${refused.stdout} ${refused.stderr}`);
  const storeAfterRefusal = (await agents.status("frankfurt"))?.recovery?.store;
  fromMs = clock.nowMs();
  const accepted = await agents.runCli("frankfurt", "failover", ...lost, "--allow-data-loss");
  logProgress(`accepted: ${accepted.code} ${accepted.stdout} ${accepted.stderr}`);
  const taken = await firstOf("frankfurt", fromMs, 20_000);
  await agents.comeBack("paris");
  const back = await together(agents);
  const primaryLost = {
    byItself,
    isStoreKept: storeAfterRefusal?.id === recovery?.store.id,
    because: recovery?.store.complaint,
    codes: [refused.code, accepted.code],
    takenMs: Math.round(taken.atMs - fromMs),
    primary: back,
    missing: (await missing(agents)).length,
  };
  logProgress(`the primary was lost: ${JSON.stringify(primaryLost)}`);

  // The store's voting member follows the primary, so the former primary's site can now fail.
  const switchover = await agents.runCli(null, "switchover", "--to", "paris");
  logProgress(`switchover: ${switchover.code} ${switchover.stdout} ${switchover.stderr}`);
  await together(agents);
  await until("frankfurt has given up its vote, and rejoined the store that it rebuilt", 40_000, async () => {
    const store = (await agents.status("frankfurt"))?.recovery?.store;
    return store?.inContact === true && store.because !== "no site has data"; // why the rebuilt member started
  });
  const afterReturn = { code: switchover.code, goesOnMs: await goesOnWithout(agents, "frankfurt", "paris") };
  logProgress(`and back: ${JSON.stringify(afterReturn)}`);

  // An operator's mistake: the site is only isolated, and serves local clients until it hears from the other site.
  await isolateRigSite("paris");
  await until("it goes on alone", 20_000, async () => {
    const near = await runCommandOk(["ip", "netns", "exec", "paris", process.execPath, self, "near"]);
    return Number(near.stdout) > 0 ? true : null;
  });
  const wrong = await agents.runCli("frankfurt", "failover", ...lost, "--allow-data-loss");
  logProgress(`wrongly: ${wrong.code} ${wrong.stdout} ${wrong.stderr}`);
  await reconnectRigSite("paris");
  const after = await together(agents);
  writer.process.kill("SIGKILL");
  await writer.exited;
  // The old primary kept acknowledging between the heal and its first contact with the other site. Those writes must
  // have been saved.
  const lacking = await missing(agents);
  const savedWrites = await divergentWrites("paris");
  const cutOff = {
    code: wrong.code,
    primary: after,
    missing: lacking.length,
    elsewhere: lacking.filter(({ site }) => site !== "paris").length,
    unsaved: lacking.filter(({ id }) => !savedWrites.includes(`'${id}'`)).length,
    near: savedWrites.includes("'near/"),
  };
  logProgress(`cut off: ${JSON.stringify(cutOff)}`);

  // After a power failure at both sites, only the primary returns. It cannot know whether the other site has been
  // promoted.
  await Promise.all(HOLDERS.map((site) => agents.lose(site)));
  await agents.comeBack("frankfurt");
  await until("the agent has started", 60_000, () => agents.status("frankfurt"));
  await clock.sleep(5_000); // more than twice as long as a failover takes
  const waits = (await agents.status("frankfurt"))?.recovery?.fenceOpenFor;
  const failover = await agents.runCli("frankfurt", "failover", ...lost);
  logProgress(`alone: ${failover.code} ${failover.stdout} ${failover.stderr}`);
  const serves = (await agents.status("frankfurt"))?.recovery?.fenceOpenFor ?? null;
  await agents.comeBack("paris");
  const blackStart = {
    waits,
    code: failover.code,
    stderr: failover.stderr,
    serves,
    primary: await together(agents),
  };
  logProgress(`black start: ${JSON.stringify(blackStart)}`);
  return {
    began,
    notLost: notLost.code,
    standbyLost,
    primaryLost,
    afterReturn,
    cutOff,
    blackStart,
    acknowledged: acknowledged.length,
  };
}

/** Returns the saved, human-readable record of the site's divergent writes. */
async function divergentWrites(site: RigSiteName): Promise<string> {
  const at = join(directory, site, "divergent");
  const names = (await readdir(at)).filter((name) => name.endsWith(".txt"));
  return (await Promise.all(names.map((name) => readFile(join(at, name), "utf8")))).join("\n");
}

/** Runs inside paris, and prints how many of ten writes it acknowledges. */
async function near(): Promise<void> {
  const client = (await loadMemberClient("postgresql"))({ name: "paris", address: rigAddressOf("paris") });
  let count = 0;
  for (let number = 0; number < 10; number += 1) {
    const outcome = await client.write(`near/${clock.nowNs()}`, "x", AbortSignal.timeout(500));
    if (outcome.kind === "done") count += 1;
  }
  process.stdout.write(`${count}\n`, () => process.exit(0));
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main,
  near,
  write: () => runWriter("postgresql"),
  list: () => printWrittenIds("postgresql", directory),
};
await ROLES[role]?.();
