// Tests the isolation, the services and the clean-up of a rehearsal. The backup is a directory, for speed.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";
import { checkOutcomes, createRehearsalRig, type RehearsalRig } from "./rig.ts";

let rig: RehearsalRig;
let application: string;
let base: object;

const node = (script: string) => [process.execPath, "-e", script];
const WEB = {
  name: "web",
  hosts: ["shop.example.com"],
  command: node(
    `require("http").createServer((q, r) => require("fs").readFile("/srv/media" + q.url, (e, d) => r.writeHead(e ? 404 : 200).end(d))).listen(80)`,
  ),
  ready: { port: 80 },
};
/** Exits with 0 if the connection fails. */
const cannotConnect = (target: string) =>
  node(
    `require("net").connect(${target}).on("connect", () => process.exit(1)).on("error", () => process.exit(0))`,
  );

before(async () => {
  rig = await createRehearsalRig();
  application = join(rig.root, "an app, with: odd 'names'");
  for (const directory of [application, join(rig.root, "media", "locked")])
    await mkdir(directory, { recursive: true });
  await writeFile(join(rig.root, "media", "invoice"), "invoice of Example Ltd");
  await writeFile(join(rig.root, "media", "locked", "file"), "");
  await runCommandOk(["chmod", "555", join(rig.root, "media", "locked")]);
  await rig.backUp(`file://${rig.root}/media`, "media");
  await runCommandOk(["chmod", "755", join(rig.root, "media", "locked")]);
  base = { directories: [{ name: "media", from: rig.repository, path: "/srv/media" }] };
});
after(() => rig[Symbol.asyncDispose]());

test("an application serves the restored files under its production name, and the report has none of them", async () => {
  const repositoryBefore = await rig.digest(rig.repository);
  const { code, all, status, page, json } = await rig.rehearse({
    ...base,
    services: [
      { ...WEB, after: ["prepare"] },
      { name: "prepare", once: true, command: "getent hosts mail.example.com; echo made >/srv/media/made" },
    ],
    checks: [
      { name: "<b>invoice</b>", http: "http://shop.example.com/invoice", contains: "Example Ltd" },
      { name: "made", http: "http://localhost/made", contains: "made", show: true },
      { name: "absent", http: "http://shop.example.com/absent", status: 404 },
      {
        name: "DNS",
        command: node(
          `require("dns").resolve4("shop.example.com", (e, a) => process.exit(a?.[0] === "127.0.0.1" ? 0 : 1))`,
        ),
      },
    ],
    objectives: { rto: "5m", rpo: "1h" },
  });
  assert.equal(code, 0, all);
  assert.deepEqual(
    status.services.map(({ name }) => name),
    ["prepare", "web"],
  );
  assert.deepEqual(status.unresolvedNames, ["mail.example.com"]);
  assert.deepEqual(
    status.checks.map(({ output }) => output),
    [null, "made\n", null, null, "2 files"],
  );
  assert.deepEqual(
    status.objectives.map(({ met }) => met),
    [true, true],
  );
  assert.equal(
    status.rtoMs,
    Object.values(status.phasesMs).reduce((sum, ms) => sum + ms),
  );
  assert.doesNotMatch(page + json, /Example Ltd/);
  assert.match(page, /&lt;b&gt;invoice/);
  assert.equal(await rig.digest(rig.repository), repositoryBefore);
});

test("the environment reaches no socket, process, variable or credential of the host, and changes none of its files", async (t) => {
  let connections = 0;
  const [unix, tcp] = [createServer(), createServer()];
  for (const server of [unix, tcp])
    server.on("connection", (socket) => (connections += socket.destroy() && 1));
  await Promise.all([
    once(unix.listen(join(application, "live.sock")), "listening"),
    once(tcp.listen(0, "127.0.0.1"), "listening"),
  ]);
  t.after(() => [unix, tcp].map((server) => server.close()));
  await writeFile(join(application, "settings.ini"), "original");
  await symlink(application, join(rig.root, "current"));
  const probes = {
    unix: cannotConnect(JSON.stringify(join(application, "live.sock"))),
    tcp: cannotConnect(`${(tcp.address() as { port: number }).port}, "127.0.0.1"`),
    variables: ["sh", "-c", "! cat /proc/[0-9]*/environ | grep -a HOST_ONLY_VARIABL[E]"],
    password: ["sh", "-c", '! grep . "$0"', rig.passwordFile],
  };
  const checks = [
    ...Object.entries(probes).map(([name, command]) => ({ name, command })),
    { name: "socket is listed", command: "test -S live.sock", directory: join(rig.root, "current") },
    {
      name: "no route",
      command: "test $(grep -c : /proc/net/dev) -ge 1 && ! grep -v ^Iface /proc/net/route",
    },
    { name: "no /etc/shadow", command: "! test -e /etc/shadow" },
    { name: "no capability", command: "grep -q '^CapEff:[[:space:]]*0*$' /proc/self/status" },
    { name: "own processes", command: "test $(ls -d /proc/[0-9]* | wc -l) -lt 10" },
    {
      name: "write",
      command: "echo changed >settings.ini && grep changed settings.ini",
      directory: application,
    },
  ];
  const env = { HOST_ONLY_VARIABLE: "1" };
  const { code, all, status } = await rig.rehearse(
    {
      ...base,
      paths: [application, join(rig.root, "current"), rig.passwordFile],
      replaceablePaths: [application],
      checks,
    },
    env,
  );
  assert.equal(code, 0, all);
  assert.equal(status.checks.length, checks.length + 1);
  assert.equal(connections, 0);
  assert.equal(await readFile(join(application, "settings.ini"), "utf8"), "original");
  for (const [name, argv] of Object.entries(probes))
    assert.equal((await runCommand(argv, { env })).code, 1, `on the host, the probe "${name}" gets through`);
});

test("failed checks and missed objectives fail the rehearsal, and secrets stay out of its output", async () => {
  await writeFile(
    join(rig.root, "app.env"),
    "\uFEFFexport API_TOKEN='t0ps3cret'\r\nDATABASE_URL=postgres://app:hunter22@db/shop\r\n",
  );
  const { code, all, status, page, stderr } = await rig.rehearse({
    ...base,
    environmentFile: "app.env",
    services: [WEB],
    checks: [
      { name: "status", http: "http://localhost/absent" },
      { name: "text", http: "http://localhost/invoice", contains: "other" },
      { name: "refused", http: "http://localhost:81/" },
      { name: "secret", command: 'echo "<$API_TOKEN> hunter22"; exit 3', show: true },
      { name: "slow", command: "sleep 1000", timeout: "200ms" },
      { name: "missing", command: ["/opt/absent"] },
    ],
    objectives: { rto: "5m", rpo: "1ms" },
  });
  assert.equal(code, 1, all);
  const { refused, missing, ...others } = checkOutcomes(status);
  assert.deepEqual(others, {
    status: "the response has HTTP status 404",
    text: "the response lacks the expected text",
    secret: "the command exited with code 3",
    slow: "there was no result within 0.2 s",
    "media has files": true,
  });
  assert.match(`${refused} ${missing}`, /ECONNREFUSED.* spec\.paths/);
  assert.equal(status.rtoMs, null);
  assert.deepEqual(
    status.objectives.map(({ met }) => met),
    [null, false],
  );
  assert.match(stderr, /\| <\*\*\*> \*\*\*/);
  assert.doesNotMatch(all + page, /t0ps3cret|hunter22/);
});

for (const [title, service, cause] of [
  ["exits", { command: "echo no database >&2; exit 7", ready: { port: 80 } }, /exited with code 7/],
  [
    "daemonizes",
    { command: "echo no database; sleep 100 &", ready: { running: "1m" } },
    /exited with code 0/,
  ],
  [
    "never listens",
    { command: "echo no database; sleep 100", ready: { port: 80 }, timeout: "1s" },
    /not ready within 1.0 s: nothing listens on port 80/,
  ],
] as const)
  test(`a service that ${title} fails the rehearsal, with its log in the terminal only`, async () => {
    const { code, all, status, stderr, page } = await rig.rehearse({
      ...base,
      services: [{ name: "web", ...service }],
      checks: [{ name: "later", command: "true" }],
    });
    assert.equal(code, 1, all);
    assert.match(status.problems[0]?.cause ?? "", cause);
    assert.equal(status.checks[0]?.passed, null);
    assert.match(stderr, /the log of web:\n {2}\| no database/);
    assert.doesNotMatch(page, /no database/);
  });

test("a service that dies after it was ready fails the rehearsal, although every check passes", async () => {
  const { code, all, status } = await rig.rehearse({
    ...base,
    services: [
      {
        name: "worker",
        command: "echo $$ >/tmp/pid; exec sleep 100",
        ready: { command: "test -s /tmp/pid" },
      },
    ],
    checks: [
      { name: "work", command: "kill $(cat /tmp/pid); while test -e /proc/$(cat /tmp/pid); do :; done" },
    ],
  });
  assert.equal(code, 1, all);
  assert.deepEqual(
    status.problems.map(({ code: problem, place }) => [problem, place]),
    [["SERVICE_NOT_READY", "worker"]],
  );
});

test("a service that listens before it crashes fails the rehearsal", async () => {
  const command = node(
    `require("net").createServer(() => setTimeout(() => process.exit(1), 500)).listen(80)`,
  );
  const { code, all, status } = await rig.rehearse({
    ...base,
    services: [{ name: "web", command, ready: { port: 80 } }],
  });
  assert.equal(code, 1, all);
  assert.deepEqual(
    status.problems.map((problem) => problem.code),
    ["SERVICE_NOT_READY", "APPLICATION_UNCHECKED"],
  );
});

test("a live file does not show through a restored or empty directory", async () => {
  const [path, logs] = [join(application, "media"), join(application, "logs")];
  for (const directory of [path, logs]) await mkdir(join(directory, "live"), { recursive: true });
  const { code, all } = await rig.rehearse({
    directories: [{ name: "media", from: rig.repository, path }],
    emptyDirectories: [logs],
    paths: [join(path, "live"), logs],
    checks: [{ name: "hidden", directory: application, command: "! test -e media/live && mkdir logs/live" }],
  });
  assert.equal(code, 0, all);
});

test("an empty directory can be below /var/run, which is a link", async () => {
  const { code, all } = await rig.rehearse({
    directories: [{ name: "media", from: rig.repository, path: join(application, "media") }],
    emptyDirectories: ["/var/run/shop"],
    checks: [{ name: "PID file", command: "echo 1 >/var/run/shop/pid" }],
  });
  assert.equal(code, 0, all);
});

test("a wrong password leaves a backup untested, and a missing repository or workload fails", async () => {
  await writeFile(join(rig.root, "wrong"), "wrong\n", { mode: 0o600 });
  for (const [args, exitCode, cause] of [
    [[rig.repository, "--password-file", "wrong"], 3, /password/],
    [["absent", "--password-file", rig.passwordFile], 1, /no repository or dump/],
    [
      [rig.repository, "--password-file", rig.passwordFile, "--workload", "other"],
      1,
      /no backup of "other", only of media/,
    ],
  ] as const) {
    const { code, all, page } = await rig.run(args);
    assert.equal(code, exitCode, all);
    assert.match(page.replaceAll("&quot;", '"'), cause);
  }
});

test("a mount that fails refuses the rehearsal before anything is restored", async () => {
  await writeFile(join(application, "file"), "");
  const directories = [{ name: "media", from: rig.repository, path: join(application, "file") }];
  const { code, stderr, json } = await rig.rehearse({ directories, paths: [application] });
  assert.equal(code, 4, stderr);
  assert.match(stderr, /ISOLATION_FAILED/);
  assert.doesNotMatch(stderr + json, /restoring/);
});

test("--keep leaves an environment that can be entered, until Ctrl-C or its time limit", async () => {
  await using kept = await rig.start({ ...base, services: [WEB] }, ["--keep"], /enter\n/);
  const enter = kept.stderr().trim().split("\n").at(-1) ?? "";
  const fetched = await runCommandOk([
    enter,
    ...node(`fetch("http://shop.example.com/invoice").then((r) => r.text()).then(console.log)`),
  ]);
  assert.equal(fetched.stdout, "invoice of Example Ltd\n");
  assert.equal((await runCommandOk(["stat", "-c", "%a", join(enter, "..")])).stdout, "700\n");
  kept.process.kill("SIGINT");
  assert.equal((await kept.exited).code, 0);
  assert.deepEqual(rig.leftovers(), { copies: [], processes: [] });
  assert.equal((await rig.run(["-f", "rehearsal.yaml", "--keep", "100ms"])).code, 0);
});

test("Ctrl-C leaves nothing; kill -9 leaves no process, and the next run removes the copy", async () => {
  const stuck = {
    ...base,
    services: [
      { name: "web", command: "trap '' TERM INT; setsid sleep 1000 & sleep 1000", ready: { port: 80 } },
    ],
  };
  await using interrupted = await rig.start(stuck, [], /web: starting/);
  assert.notDeepEqual(rig.leftovers().processes, []);
  interrupted.process.kill("SIGINT");
  assert.equal((await interrupted.exited).code, 130);
  assert.deepEqual(rig.leftovers(), { copies: [], processes: [] });

  await using killed = await rig.start(stuck, [], /web: starting/);
  killed.process.kill("SIGKILL");
  await until("the environment has ended", 20_000, () => rig.leftovers().processes.length === 0);
  const { code, stderr } = await rig.run([rig.repository, "--password-file", rig.passwordFile]);
  assert.equal(code, 0, stderr);
});
