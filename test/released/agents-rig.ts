// Starts three agents, a DNS server and a gateway of one release in the namespaces of test/support/rig/run-rig.ts, and prints what they answer.
//   node agents-rig.ts main DIRECTORY RELEASE PROGRAM...
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { inspect } from "node:util";
import { PORTS } from "../../src/core/plan/plan.ts";
import { startRigAgents } from "../support/rig/agents.ts";
import { rigAddressOf, CLIENT_ADDRESS, RIG_ADDRESS } from "../support/rig/sites.ts";
import { until } from "../support/until.ts";
import { HEALTHY_CASES, OPERATION_CASES } from "./cases.ts";
import type { Observation } from "./compare.ts";
import { observeUrl, REQUESTS, type RouteRequest } from "./requests.ts";
import { runCases } from "./run-cases.ts";

export type RigResult = { readonly observations: readonly Observation[] } | { readonly failure: string };

const [, directory = "", release = "", ...program] = process.argv.slice(2);
const SERVER_PORTS = { agent: PORTS.agent, ledger: PORTS.frontend, balancer: PORTS.balancer };

const agents = await startRigAgents(directory, {
  frontend: true,
  listRole: [],
  isEarlierRelease: release !== "current",
  change: (plan) => ({
    ...plan,
    // Agents serve /v1/drill only if the plan allows drills.
    drills: { allowed: ["isolate-site"], failedClientTimeMs: 30_000 },
    regions: [{ name: "eu-west", gateway: RIG_ADDRESS, prefixes: [`${CLIENT_ADDRESS}/32`] }],
  }),
  agentCommand: (...args) => [...program, "agent", ...args],
});
const token = (await readFile(join(directory, "token"), "utf8")).trim();
let workflow = "";

async function send({ server, gateway, route, path, body, status }: RouteRequest): Promise<Observation> {
  const [method = "", pattern = ""] = route.split(" ");
  const target = path ?? pattern;
  const host = gateway === true ? RIG_ADDRESS : rigAddressOf("paris");
  const url = `http://${host}:${SERVER_PORTS[server]}${target.replace("$WORKFLOW", workflow)}`;
  const request = () =>
    observeUrl(`${server} ${method} ${target} (${status})`, url, {
      method,
      headers: { authorization: `Bearer ${token}`, ...(body && { "content-type": "application/json" }) },
      ...(body && { body: JSON.stringify(body) }),
    });
  const observation = await request();
  if (observation.status === 202) workflow = (observation.json as { id: string }).id;
  if (!target.includes("$WORKFLOW") || observation.status !== 200) return observation;
  // Only a finished workflow has the same fields in every run.
  return await until("the workflow finishes", 30_000, async () => {
    const latest = await request();
    return (latest.json as { ended: string | null }).ended === null ? null : latest;
  });
}

async function sendAll(): Promise<Observation[]> {
  const observations = [await observeUrl("status --listen", "http://127.0.0.1:9400/metrics")];
  const failures: string[] = [];
  for (const request of REQUESTS) {
    const observation = await send(request);
    // The responses of this release are checked by comparing them with those of the last one.
    if (release !== "current" && observation.status !== request.status)
      failures.push(`${observation.name} returned ${observation.status}: ${observation.output}`);
    observations.push(observation);
  }
  if (failures.length > 0) throw new Error(`unexpected responses from ${release}:\n${failures.join("\n")}`);
  return observations;
}

async function observeAll(): Promise<Observation[]> {
  await agents.untilHealthy(120_000);
  const balancer = [...program, "balancer", "-f", join(directory, "plan.yaml"), "--site", "paris"];
  agents.rigSites
    .get("paris")
    ?.runInBackground(`${balancer.map((word) => `'${word}'`).join(" ")} >/dev/null`);
  const session = { program, directory };
  return [
    ...(await runCases(HEALTHY_CASES, session, sendAll)),
    ...(await runCases(OPERATION_CASES, session)),
  ];
}

// A failure goes to standard output, because the caller keeps only the end of standard error.
const result: RigResult = await observeAll().then(
  (observations) => ({ observations }),
  (cause: unknown) => ({ failure: inspect(cause) }),
);
// The namespaces, and every process in them, end with this process.
process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
