// Runs `outlast eastwest` and `outlast status` in a lab whose sites reach each other only through the tunnel, and breaks
// the network below the tunnel. The tests share the lab, and each repairs what it breaks.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { WorkloadStatusJson } from "../../../../src/failover/client/status-view.ts";
import { provideTunnelTools } from "../../../../src/network/east-west/device/tools.ts";
import type { EastWestStatus } from "../../../../src/network/east-west/plan/assess.ts";
import type { EastWestVerification } from "../../../../src/network/east-west/plan/verify.ts";
import { type CommandResult, outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { allLinksOf } from "../../../../src/verify/lab/changes.ts";
import { connectLab } from "../../../../src/verify/lab/find-labs.ts";
import { until } from "../../../support/until.ts";

const LAB = `east-west-${process.pid}`;
const WITHIN_MS = 60_000;
const directory = mkdtempSync(join(tmpdir(), "outlast-east-west-"));

const { nft } = await provideTunnelTools(["nft"], AbortSignal.timeout(300_000));

const outlast = (...args: string[]) => runCommand(outlastCommand(...args), { timeoutMs: 300_000 });
const on = (host: string, ...argv: readonly string[]) =>
  outlast("lab", "exec", "--lab", LAB, host, "--", ...argv);
const outlastOn = (host: string, ...args: string[]) => on(host, ...outlastCommand(...args));

async function shell(host: string, script: string): Promise<string> {
  const { code, stdout, stderr } = await on(host, "sh", "-ec", script);
  assert.equal(code, 0, `${script}\n${stderr}`);
  return stdout;
}

/** Repeats the command until it has this exit code, and its output matches. */
async function eventually(host: string, commandLine: string, code: number, pattern = /^/): Promise<string> {
  let last: CommandResult | null = null;
  const probe = async () => {
    last = await outlastOn(host, ...commandLine.split(" "));
    return last.code === code && pattern.test(last.stdout) && last.stdout;
  };
  return await until(commandLine, WITHIN_MS, probe).catch(() =>
    assert.fail(`${host}# outlast ${commandLine}\n${last?.stdout}${last?.stderr}exit code ${last?.code}`),
  );
}

const healthyTunnel = async () =>
  JSON.parse(await eventually("paris", "eastwest status -o json", 0)) as EastWestStatus;

async function primaryTerm(): Promise<unknown> {
  const { status } = JSON.parse(await eventually("paris", "status -o json", 0)) as {
    status: WorkloadStatusJson;
  };
  return [status.primary, status.epoch];
}

/** Drops matching packets that arrive at london, below the tunnel. */
async function dropAtLondon(match: string): Promise<AsyncDisposable> {
  await shell(
    "london",
    `${nft} 'table inet fault { chain in { type filter hook prerouting priority -500; iifname eth0 ${match} drop; }; }'`,
  );
  return {
    [Symbol.asyncDispose]: async () => void (await shell("london", `${nft} delete table inet fault`)),
  };
}

/** Drops both directions. A rotation is refused while traffic still arrives from a member that does not answer. */
async function isolateLondon(): Promise<AsyncDisposable> {
  const lab = connectLab(LAB);
  const changes = [{ kind: "links", ends: allLinksOf("london"), set: { cut: true } }] as const;
  await lab.call("apply", { id: "cut", fault: "cut", target: "london", changes, deadlineMs: 3 * WITHIN_MS });
  return {
    [Symbol.asyncDispose]: async () =>
      void (await lab.call("heal", { id: "cut", because: "the test is over" })),
  };
}

let firstTerm: unknown;

before(async () => {
  const plan = join(directory, "plan.yaml");
  const text = readFileSync("examples/east-west.yaml", "utf8").replace(
    "tunnel: wireguard",
    "tunnel: wireguard\n    mtu: 1420",
  );
  writeFileSync(plan, text);
  const { code, stderr } = await outlast("lab", "up", "-f", plan, "--lab", LAB);
  assert.equal(code, 0, stderr);
  firstTerm = await primaryTerm();
});

after(async () => {
  await outlast("lab", "down", "--lab", LAB);
  rmSync(directory, { recursive: true, force: true });
});

test("every site and gateway has its links, and no TCP port is open outside the tunnel", async () => {
  const { members, links } = await healthyTunnel();
  assert.deepEqual([members.length, links.length], [6, 12]);
  const listeners = await shell("paris", "ss -Hltn");
  assert.match(listeners, /198\.19\.1\.1:7400/);
  assert.doesNotMatch(listeners.replaceAll(/\S+:\*\s*$/gm, ""), /10\.77\.|0\.0\.0\.0|\*:/);
});

test("a gateway passes its clients to the client port, but not to the agent", async () => {
  const get = async (url: string) => {
    const script = `fetch("${url}", { signal: AbortSignal.timeout(3000) }).then(({ status }) => process.exit(status === 200 ? 0 : 1), () => process.exit(7))`;
    return (await on("clients/eu-north", process.execPath, "-e", script)).code;
  };
  await until(
    "the virtual IP",
    WITHIN_MS,
    async () => (await get("http://10.79.0.1:8080/health/ready")) === 0,
  );
  assert.equal(await get("http://198.19.1.1:8080/health/ready"), 0);
  assert.equal(await get("http://198.19.1.1:7400/v1/status"), 7);
});

test("a machine outside the tunnel is told so", async () => {
  const { code, stderr } = await outlastOn("clients/eu-west", "eastwest", "status");
  assert.equal(code, 3);
  assert.match(stderr, /EAST_WEST_NOT_RUNNING/);
  await eventually("clients/eu-west", "status", 5, /EAST_WEST_NOT_RUNNING/);
});

test("verify compares the round trip that the lab emulates with the plan", async () => {
  const withRoundTrip = async (value: string) => {
    const file = join(directory, `${value}.yaml`);
    const text = await shell("paris", 'cat "$OUTLAST_PLAN"');
    writeFileSync(file, text.replaceAll(/(oundTrip): \d+ms/g, `$1: ${value}`));
    return `eastwest verify -o json -f ${file}`;
  };
  const { links } = JSON.parse(
    await eventually("gateway/eu-west", await withRoundTrip("60ms"), 0),
  ) as EastWestVerification;
  assert.equal(links.length, 12);
  for (const { between, measured } of links) {
    assert.equal(measured?.largestPacketBytes, 1420);
    if (between.join() === "frankfurt,london") assert.ok((measured?.roundTripMs ?? 0) >= 13);
  }
  await eventually("paris", await withRoundTrip("1ms"), 1, /EAST_WEST_ROUND_TRIP_EXCEEDED/);
});

test("an MTU black hole is reported, with the size that passes", async () => {
  await using _fault = await dropAtLondon("ip length gt 1420");
  await eventually("paris", "status", 1, /TUNNEL_MTU_EXCEEDED/);
  await eventually("paris", "eastwest verify", 1, /set spec\.eastWest\.mtu to 1360 or less/);
});

test("blocked UDP is reported, and the other members' keys can be rotated meanwhile", async () => {
  const keysBefore = (await healthyTunnel()).members;
  {
    await using _fault = await isolateLondon();
    await eventually("paris", "eastwest status", 1, /london.*TUNNEL_NO_RESPONSE/);
    await eventually("paris", "status", 1, /PROBLEM on paris.*tunnel: .*london.*TUNNEL_NO_RESPONSE/);
    const { code, stderr } = await outlastOn("paris", "eastwest", "rotate");
    assert.equal(code, 1, stderr);
    assert.match(stderr, /EAST_WEST_KEYS_NOT_ROTATED no key was rotated on london,/);
  }
  const kept = (await healthyTunnel()).members.filter(
    ({ keyCreatedAt }, index) => keyCreatedAt === keysBefore[index]?.keyCreatedAt,
  );
  assert.deepEqual(
    kept.map(({ name }) => name),
    ["london"],
  );
});

test("a wrong secret is reported before and after a restart, and the site joins once it has the right one", async () => {
  const wrong = join(directory, "wrong.secret");
  assert.equal((await outlast("eastwest", "init", "--secret-file", wrong)).code, 0);
  // The mount is private to london. Without wireguard-go, its key is lost, and the next one must be announced.
  await shell("london", `mount --bind ${wrong} /run/outlast/east-west.secret`);
  await eventually("london", "eastwest status", 1, /TUNNEL_SECRET_MISMATCH.* degraded /s);
  const changes = ["wireguard-go", "eastwest"].map(
    (name) => ({ kind: "kill-process", host: "london", process: name }) as const,
  );
  await connectLab(LAB).call("apply", {
    id: "restart",
    fault: "kill",
    target: "london",
    changes,
    deadlineMs: 1_000,
  });
  await eventually("london", "eastwest status", 1, /TUNNEL_SECRET_MISMATCH.* down /s);
  await eventually("paris", "status", 1, /london.*TUNNEL_SECRET_MISMATCH/);
  await shell("london", "umount /run/outlast/east-west.secret");
  await healthyTunnel();
});

test("none of these faults has caused a failover", async () => {
  assert.deepEqual(await primaryTerm(), firstTerm);
});
