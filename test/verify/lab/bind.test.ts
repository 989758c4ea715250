// A lab replaces a plan's DNS providers with its own BIND.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { parsePlan } from "../../../src/plan/parse.ts";
import { parseTsigKey } from "../../../src/platform/protocols/dns/update/tsig-key.ts";
import { labConfig } from "../../../src/verify/lab/lab-config.ts";

const configOf = async (example: string) =>
  labConfig(await loadPlan(`examples/${example}.yaml`), {
    name: "test",
    seed: 1,
    formatPlan,
    outlast: (...args) => args,
    links: "relay",
    disks: "memory",
    joinToken: "",
    token: "token",
    agentArguments: [],
  });
type Config = Awaited<ReturnType<typeof configOf>>;

const bindHosts = ({ programs }: Config) =>
  Object.keys(programs).filter((host) => programs[host]?.some(({ name }) => name === "named"));
const queriedServers = ({ files }: Config) =>
  Object.values(files)
    .join("")
    .match(/(?<=stub-addr: )\S+/g);

test("the sites update the lab's BIND instead of the plan's server, and the resolvers query nothing else", async () => {
  const config = await configOf("dns-provider");
  const parsed = parsePlan(config.planText, "plan.yaml");
  assert.ok("plan" in parsed);
  const server = "10.77.101.1";
  assert.deepEqual(parsed.plan.balancer.dnsProviders, [
    { kind: "rfc2136", server, port: 53, zone: "example.test", keyFile: "/run/outlast/bind/update.key" },
  ]);
  assert.ok("key" in parseTsigKey(config.files["bind/update.key"] ?? ""));
  assert.deepEqual(bindHosts(config), ["gateway/eu-west"]);
  assert.deepEqual(queriedServers(config), [server, server, server]);
});

test("a plan without providers gets no BIND", async () => {
  const config = await configOf("postgresql-synchronous");
  assert.deepEqual(bindHosts(config), []);
  assert.deepEqual([...new Set(queriedServers(config))], ["10.77.1.1", "10.77.2.1", "10.77.3.1"]);
});
