// Tests that `outlast adopt` refuses unsupported requests with a reason and leaves the server unchanged. It needs root,
// because the real server on loopback runs as the user postgres.
import assert from "node:assert/strict";
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { PORTS } from "../../../src/core/plan/plan.ts";
import { provisionPostgresql } from "../../../src/engines/postgresql/provision/provision.ts";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { privateNamespaces } from "../../support/private-namespaces.ts";
import { LOCAL_SERIES } from "./local-series.ts";

const PORT = 54_329;
const PLAN = `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: shop }
spec:
  sites:
    - { name: paris, region: eu, address: 127.0.0.1 }
    - { name: rome, region: eu, address: 127.0.0.2 }
    - { name: oslo, region: eu, address: 127.0.0.3 }
  links:
    - { between: [paris, rome], roundTrip: 1ms }
    - { between: [paris, oslo], roundTrip: 1ms }
    - { between: [rome, oslo], roundTrip: 1ms }
  workload: { engine: postgresql, version: "${LOCAL_SERIES}", databases: yours }
  strategy: { kind: transaction-replication, mode: synchronous, candidates: [paris, rome, oslo] }
  objectives: [{ survive: site, rto: 5s, rpo: 0s }]
  balancer: { hostname: shop.example.test, dns: { ttl: 1s } }
  backup: { external: true }
  certificates: none
`;

const isRoot = process.getuid?.() === 0;
const hasUser = isRoot && (await runCommand(["getent", "passwd", "postgres"])).code === 0;

describe("adoption checks", { skip: !hasUser && "as root, where there is a user postgres" }, () => {
  const directory = mkdtempSync(join(tmpdir(), "outlast-refused-"));
  const data = join(directory, "server", "data");
  const plan = join(directory, "plan.yaml");
  let bin = "";
  const asOwner = (program: string, ...args: readonly string[]) =>
    runCommandOk(["runuser", "-u", "postgres", "--", join(bin, program), ...args], { cwd: "/" });
  const control = (...args: readonly string[]) =>
    asOwner("pg_ctl", "-D", data, "-w", "-s", "-l", join(directory, "server", "log"), ...args);
  const begin = (...more: readonly string[]) =>
    control("start", "-o", [`-p ${PORT} -k ${join(directory, "server")}`, ...more].join(" "));
  const adopt = async (site: string, ...args: readonly string[]) => {
    const baseArgs = ["-f", plan, "--site", site, "--data", data, "--agent-data", join(directory, "agent")];
    const { code, stdout, stderr } = await runCommand(outlastCommand("adopt", ...baseArgs, ...args), {
      timeoutMs: 60_000,
    });
    return { code, output: `${stdout}${stderr}` };
  };
  /** Passes `--yes`, so anything that is not refused would be carried out. */
  const refused = async (site: string, reason: RegExp, ...args: readonly string[]) => {
    const before = readdirSync(data).toSorted();
    const { code, output } = await adopt(site, "--yes", ...args);
    assert.match(output, reason);
    assert.equal(code, 4, output);
    assert.deepEqual(readdirSync(data).toSorted(), before);
    assert.equal(readdirSync(directory).includes("agent"), false, "nothing was written for an agent");
    assert.deepEqual(
      readdirSync(directory).filter((name) => name.startsWith(".")),
      [],
      "no trial is left",
    );
  };
  const withFile = async (name: string, text: string, then: () => Promise<void>) => {
    writeFileSync(join(data, name), text);
    await then();
    rmSync(join(data, name));
  };

  before(async () => {
    const provisionOptions = { cacheDirectory: defaultCacheDirectory(), progress: () => undefined };
    const installed = orThrow(await provisionPostgresql(null, AbortSignal.timeout(60_000), provisionOptions));
    bin = join(installed.programs["postgres"] ?? "", "..");
    chmodSync(directory, 0o755);
    mkdirSync(join(directory, "server"));
    await runCommandOk(["chown", "postgres", join(directory, "server")]);
    writeFileSync(plan, PLAN);
    await asOwner("initdb", "-D", data, "-U", "postgres", "--auth=trust", "--no-sync");
  });
  after(async () => {
    if (bin !== "")
      await runCommand([
        "runuser",
        "-u",
        "postgres",
        "--",
        join(bin, "pg_ctl"),
        "-D",
        data,
        "-m",
        "immediate",
        "stop",
      ]);
    rmSync(directory, { recursive: true, force: true });
  });

  test("data of another major version", async () => {
    writeFileSync(join(data, "PG_VERSION"), "14\n");
    await refused("paris", /DATA_OF_OTHER_VERSION/);
    writeFileSync(join(data, "PG_VERSION"), `${LOCAL_SERIES}\n`);
  });

  test("a backup that was never started, a point-in-time recovery, and a standby without a primary", async () => {
    await withFile("backup_label", "", () => refused("paris", /BACKUP_LABEL_PRESENT/));
    await withFile("recovery.signal", "", () => refused("paris", /RECOVERY_UNDER_WAY/));
    const elsewhere = PLAN.replace("127.0.0.1", "127.0.0.9").replace("127.0.0.2", "127.0.0.1");
    writeFileSync(plan, elsewhere);
    await withFile("standby.signal", "", () => refused("rome", /NO_PRIMARY/));
    writeFileSync(plan, PLAN);
    await withFile("standby.signal", "", () => refused("paris", /IS_STANDBY/));
  });

  test("a directory that belongs to root", async () => {
    await runCommandOk(["chown", "root", data]);
    await refused("paris", /FOLDER_OF_ROOT/);
    await runCommandOk(["chown", "postgres", data]);
  });

  test("a disk without space for WAL", async () => {
    const small = join(directory, "small");
    mkdirSync(small);
    const within = `mount -t tmpfs -o size=100m small ${small} && cp -a ${data} ${small} && exec "$@"`;
    const baseArgs = [
      "-f",
      plan,
      "--site",
      "paris",
      "--data",
      join(small, "data"),
      "--agent-data",
      join(directory, "agent"),
    ];
    const { code, stderr } = await runCommand([
      "unshare",
      "--mount",
      "sh",
      "-c",
      within,
      "sh",
      ...outlastCommand("adopt", ...baseArgs, "--yes"),
    ]);
    assert.match(stderr, /DISK_TOO_FULL/);
    assert.equal(code, 4);
    rmSync(small, { recursive: true });
  });

  /** Appends a line to a file temporarily. The server keeps running and does not reload it. */
  const withLine = async (name: string, line: string, then: () => Promise<void>) => {
    const text = readFileSync(join(data, name), "utf8");
    appendFileSync(join(data, name), `${line}\n`);
    await then().finally(() => writeFileSync(join(data, name), text));
    await control("status");
  };

  test("access rules with which the server would not start again", async () => {
    await begin();
    const line = readFileSync(join(data, "pg_hba.conf"), "utf8").split("\n").length + 1;
    const reason = new RegExp(
      `ACCESS_RULES_INVALID .*pg_hba\\.conf.*\\(line ${line}: invalid authentication method`,
    );
    const rules = "hostssl all all 10.0.0.0/8 md5\nhost all all 10.0.0.0/8 nonsense";
    await withLine("pg_hba.conf", rules, () => refused("paris", reason));
  });

  for (const [file, line, reason] of [
    [
      "postgresql.auto.conf",
      "shared_preload_libraries = 'no_such_library'",
      /CONFIGURATION_INVALID .*no_such_library/,
    ],
    ["postgresql.conf", "ssl = on", /CONFIGURATION_INVALID .*server\.crt/],
    ["postgresql.conf", "max_wal_senders = 1", /CONFIGURATION_INVALID .*"max_wal_senders" to be at least 5/],
  ] as const)
    test(`a server that would not start or replicate with ${line}`, () =>
      withLine(file, line, () => refused("paris", reason)));

  test("settings that Outlast overrides and rules for TLS are no obstacle", () =>
    withLine("postgresql.conf", "wal_level = minimal", () =>
      withLine("pg_hba.conf", "hostssl all all 10.0.0.0/8 cert", async () => {
        const { code, output } = await adopt("paris", "--dry-run");
        assert.equal(code, 0, output);
      }),
    ));

  test("a port of the agent that another process uses", async () => {
    await using other = createServer((socket) => socket.destroy());
    await new Promise<void>((resolve) => other.listen(PORTS.storePeer, "127.0.0.1", resolve));
    await refused("paris", new RegExp(`PORT_IN_USE .*127.0.0.1:${PORTS.storePeer}`));
  });

  test("a host on which the fence does not open", async () => {
    const chain = "chain input { type filter hook input priority 0; tcp dport 7465 reject with tcp reset; }";
    const script = `ip link set lo up && nft 'table inet host { ${chain}; }' && exec "$@"`;
    const { env } = await privateNamespaces();
    const behindFirewall = (...args: string[]) =>
      runCommand(["unshare", "--net", "sh", "-c", script, "sh", ...outlastCommand(...args)], { env });
    const site = ["-f", plan, "--site", "paris", "--data", data, "--agent-data", join(directory, "agent")];
    const { code, stderr } = await behindFirewall("adopt", ...site, "--yes");
    assert.match(stderr, /FENCE_TEST_FAILED .*did not pass while it was open/);
    assert.deepEqual([code, readdirSync(directory).includes("agent")], [3, false]);
    const preflight = await behindFirewall("check", "--preflight");
    assert.match(preflight.stdout, /missing FENCE_TEST_FAILED/);
    assert.equal(preflight.code, 1);
  });

  test("an agent's directory on a disk that is read-only or full", async () => {
    const small = join(directory, "small");
    mkdirSync(small);
    for (const [options, reason] of [
      ["ro", /DIRECTORY_NOT_WRITABLE/],
      ["size=1m", /DISK_FULL/],
    ] as const) {
      const mounted = [
        "unshare",
        "--mount",
        "sh",
        "-c",
        `mount -t tmpfs -o ${options} small "$0" && exec "$@"`,
        small,
      ];
      const baseArgs = ["-f", plan, "--site", "paris", "--data", data, "--agent-data", join(small, "agent")];
      const { code, stderr } = await runCommand([
        ...mounted,
        ...outlastCommand("adopt", ...baseArgs, "--yes"),
      ]);
      assert.match(stderr, reason);
      assert.equal(code, 4);
    }
    await control("status");
    rmSync(small, { recursive: true });
  });

  test("a site other than the first, without the join token", async () => {
    writeFileSync(plan, PLAN.replace("  certificates: none\n", ""));
    const { code, output } = await adopt("rome", "--yes", "--certificates", join(directory, "certificates"));
    writeFileSync(plan, PLAN);
    assert.match(output, /JOIN_TOKEN_MISSING/);
    assert.equal(code, 2);
    await control("status");
  });

  test("a server with a running base backup", async () => {
    const copy = [
      "runuser",
      "-u",
      "postgres",
      "--",
      join(bin, "pg_basebackup"),
      "-h",
      join(directory, "server"),
      "-p",
      String(PORT),
      "-D",
      join(directory, "server", "copy"),
    ];
    await using copying = await startProcess([...copy, "--max-rate=32k", "--checkpoint=fast"], { cwd: "/" });
    const title = async () =>
      (await runCommand(["sh", "-c", "grep -qs 'sending backu[p]' /proc/[0-9]*/cmdline"])).code === 0;
    while (!(await title())) assert.equal(copying.process.exitCode, null);
    await refused("paris", /BACKUP_RUNS/);
  });

  test("a running server whose settings are gone", async () => {
    await control("stop", "-m", "fast");
    const elsewhere = join(directory, "server", "my.conf");
    renameSync(join(data, "postgresql.conf"), elsewhere);
    await begin(`-c config_file=${elsewhere}`);
    renameSync(elsewhere, `${elsewhere}.gone`);
    await refused("paris", /SERVER_NOT_READABLE.*my\.conf/);
    renameSync(`${elsewhere}.gone`, elsewhere);
  });

  test("a missing postmaster.opts and a symbolic link as the data directory are accepted", async () => {
    appendFileSync(join(directory, "server", "my.conf"), "\n");
    rmSync(join(data, "postmaster.opts"));
    const link = join(directory, "link");
    symlinkSync(data, link);
    const { code, output } = await adopt("paris", "--dry-run", "--data", link);
    assert.equal(code, 0, output);
    assert.match(output, new RegExp(`in ${data} becomes the initial primary`));
    assert.match(output, /server\/my\.conf/);
    assert.match(readFileSync(join(data, "postmaster.pid"), "utf8"), /^\d+\n/);
  });
});
