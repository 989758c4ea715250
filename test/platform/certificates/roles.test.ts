// Tests an agent's authorization through the commands: a user may do what the certificate's role allows, a revoked
// certificate is refused even on an open connection, and certificates without a user name keep working.
import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, writeFile } from "node:fs/promises";
import { Agent, request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { startAgentServer } from "../../../src/failover/agent/api/server.ts";
import { certificateHolders, userHolder } from "../../../src/platform/certificates/holders.ts";
import { issueCertificate } from "../../../src/platform/certificates/issue.ts";
import { ensureUserCertificate } from "../../../src/platform/certificates/ensure-user-certificate.ts";
import { parseUserHolder } from "../../../src/platform/certificates/users.ts";
import { revokeCertificates } from "../../../src/platform/certificates/revoke.ts";
import { loadTlsIdentity, reloadTlsIdentity } from "../../../src/platform/certificates/load-identity.ts";
import { type Plan, PORTS } from "../../../src/core/plan/plan.ts";
import type { UserRole } from "../../../src/core/access-control.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { AGENT_ROUTES, DRILL_ROUTE } from "../../../src/core/api/agent-routes.ts";
import type { WorkflowRequestBody } from "../../../src/core/api/agent-workflows.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-roles-"));
const certificates = join(root, "certificates");
const planFile = join(root, "plan.yaml");
const tokenFile = join(root, "token");
const wrongTokenFile = join(root, "wrong-token");
const example = await loadPlan("examples/postgresql-synchronous.yaml");
const plan: Plan = {
  ...example,
  certificates: "required",
  sites: example.sites.map((site, at) => ({ ...site, address: `127.${NET}.67.${at + 1}` })),
};
const [paris] = certificateHolders(plan);
assert.ok(paris !== undefined);
const host = paris.addresses[0] ?? "";
const now = new Date(clock.wall());
const directories = { plan, directory: certificates, caDirectory: join(certificates, "authority") };
const options = {
  ...directories,
  days: 30,
  dueWithinDays: 0,
  missingCaHint: null,
  withSharedCertificate: true,
  now,
};

const started: { readonly body: WorkflowRequestBody; readonly user: string | null }[] = [];
const logLines: string[] = [];
const open = new AsyncDisposableStack();

before(async () => {
  const persons: Readonly<Record<string, readonly UserRole[]>> = {
    ada: ["operate"],
    grace: ["accept-loss"],
    linus: ["look"],
    edgar: ["configure"],
    barbara: ["apply"],
    mallory: ["look", "operate", "accept-loss"],
  };
  for (const [name, may] of Object.entries(persons))
    await ensureUserCertificate(options, parseUserHolder(name, may));
  await writeFile(planFile, formatPlan(plan));
  await writeFile(tokenFile, "the token\n");
  await writeFile(wrongTokenFile, "another token\n");
  const subject = { site: paris.name };
  await loadTlsIdentity(plan, { certificates }, subject, clock);
  const log = {
    info: (line: string) => void logLines.push(line),
    warning: (line: string) => void logLines.push(line),
  };
  open.use(reloadTlsIdentity(plan, { certificates }, subject, { clock, log }, 100));
  open.use(
    await startAgentServer(host, {
      site: paris.name,
      status: () => assert.fail("not asked"),
      report: () => ({ site: paris.name, ableToCommit: true, because: "test", epoch: null }),
      peerRestarted: async () => 0,
      drills: {
        token: "the token",
        policy: { allowed: ["isolate-site"], failedClientTimeMs: 1_000 },
        isolator: {
          isolate: () => assert.fail("nobody may"),
          inspect: () => assert.fail("not asked"),
          heal: async () => undefined,
        },
        log: { warning: () => undefined, error: () => undefined },
      },
      workflows: {
        token: "the token",
        async begin(body, user) {
          started.push({ body, user });
          const { kind } = body;
          return { id: "1-a", kind, step: null, proofs: [], ended: "done", endedBecause: null };
        },
        read: async () => null,
        history: async () => [],
        operations: {
          begin: async () => ({ refused: "authorised, but this stub does nothing" }),
          read: async () => null,
          settings: () => assert.fail("not asked"),
          previewRollout: () => assert.fail("not asked"),
          addTo: (status) => status,
        },
      },
    }),
  );
});
after(async () => {
  await open.disposeAsync();
  await removeTree(root);
});

/** Runs a command and returns "done", or how it failed. */
async function types(directory: string, ...args: string[]): Promise<string> {
  const common = [
    "-f",
    planFile,
    "--via",
    paris?.name ?? "",
    "--certificates",
    join(certificates, directory),
  ];
  const { code, stderr } = await runCommand(outlastCommand(...args, ...common), { timeoutMs: 60_000 });
  return code === 0 ? "done" : `${code} ${/^outlast: (\w+)/m.exec(stderr)?.[1] ?? stderr}`;
}

const LOSS = ["failover", "--allow-data-loss", "--reason", "a flood"] as const;
const TOKEN = ["--token-file", tokenFile] as const;

test("a user may do what the certificate's roles allow, without a token, and the history records the name", async () => {
  assert.equal(await types("persons/ada", "pause"), "done");
  assert.equal(await types("persons/ada", "pause", "--by", "grace"), "done");
  assert.equal(await types("persons/grace", ...LOSS), "done");
  assert.deepEqual(
    started.splice(0).map(({ body, user }) => [body.kind, body.by, user]),
    [
      ["pause", "ada", "ada"],
      ["pause", "ada (grace)", "ada"],
      ["failover", "grace", "grace"],
    ],
  );
});

test("an unauthorized user is told the required role, whatever token is presented", async () => {
  assert.equal(await types("persons/ada", ...LOSS, ...TOKEN), "4 NEEDS_ACCEPT_LOSS");
  assert.equal(await types("persons/grace", "pause", ...TOKEN), "4 NEEDS_OPERATE");
  assert.equal(await types("persons/linus", "pause", ...TOKEN), "4 NEEDS_OPERATE");
  assert.equal(await types("persons/linus", "history"), "done");
  assert.equal(await types(paris.directory, "pause", ...TOKEN), "4 NEEDS_PERSON");
  assert.deepEqual(started, []);
});

test("changing a setting needs the role configure, and a restart needs operate", async () => {
  const set = ["config", "set", "archive_command=true"];
  assert.equal(await types("persons/ada", ...set, ...TOKEN), "4 NEEDS_CONFIGURE");
  assert.equal(await types("persons/edgar", ...set), "4 OPERATION_REFUSED");
  assert.equal(await types("persons/edgar", "restart"), "4 NEEDS_OPERATE");
  assert.equal(await types("people", ...set, "--token-file", wrongTokenFile), "2 TOKEN_UNKNOWN");
});

test("changing the plan needs the role apply, which permits nothing else", async () => {
  assert.equal(await types("persons/edgar", "apply", ...TOKEN), "4 NEEDS_APPLY");
  assert.equal(await types("persons/barbara", "apply"), "4 PLAN_REFUSED"); // as by an agent in Kubernetes
  assert.equal(await types("persons/barbara", "restart"), "4 NEEDS_OPERATE");
});

test("the anonymous certificate keeps working with the token", async () => {
  assert.equal(await types("people", "pause"), "2 USAGE");
  assert.equal(await types("people", "pause", "--by", "ada", ...TOKEN), "done");
  assert.deepEqual(
    started.splice(0).map(({ body, user }) => [body.by, user]),
    [["ada", null]],
  );
});

interface Shown {
  readonly cert: string;
  readonly key: string;
}
const filesOf = (directory: string): Shown => ({
  cert: readFileSync(join(certificates, directory, "tls.crt"), "utf8"),
  key: readFileSync(join(certificates, directory, "tls.key"), "utf8"),
});

/** Returns a client that reports the HTTP status and error code, and reuses one connection while it stays open. */
function caller({ cert, key }: Shown) {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const ca = readFileSync(join(certificates, paris?.directory ?? "", "ca.crt"));
  return {
    [Symbol.dispose]: () => agent.destroy(),
    ask: (path: string, method = "GET", body = "") =>
      new Promise<string>((resolve, reject) => {
        const headers = body === "" ? {} : { "content-type": "application/json" };
        const outgoing = request(
          { host, port: PORTS.agent, path, method, headers, agent, cert, key, ca },
          (answer) => {
            let text = "";
            answer.on("data", (chunk: Buffer) => (text += chunk.toString()));
            answer.on("end", () => {
              const { code = "" } = JSON.parse(text) as { code?: string };
              resolve(`${outgoing.reusedSocket ? "same " : ""}${answer.statusCode} ${code}`.trim());
            });
          },
        );
        outgoing.on("error", reject);
        outgoing.end(body);
      }),
  };
}

test("a user without a role cannot read anything, and no user can act as a site", async () => {
  const where = join(certificates, "authority/persons");
  const authority = {
    certificate: readFileSync(join(where, "ca.crt"), "utf8"),
    key: readFileSync(join(where, "ca.key"), "utf8"),
  };
  const { certificate, key } = await issueCertificate(userHolder("eve", []), "other", authority, {
    from: now,
    days: 1,
  });
  using eve = caller({ cert: certificate, key });
  assert.equal(await eve.ask(AGENT_ROUTES.live.path), "403 NEEDS_LOOK");
  using ada = caller(filesOf("persons/ada"));
  assert.equal(
    await ada.ask(AGENT_ROUTES.peerRestarted.path, "POST", '{"site":"london"}'),
    "403 NEEDS_MACHINE",
  );
  using site = caller(filesOf(paris.directory));
  assert.equal(await site.ask(AGENT_ROUTES.peerRestarted.path, "POST", '{"site":"london"}'), "200");
});

test("only a user with the operate role can reserve a site for a drill", async () => {
  const body = JSON.stringify({ do: "reserve", scenario: "isolate-site", by: "me", longestMs: 1_000 });
  for (const [directory, answer] of [
    ["persons/linus", "403 NEEDS_OPERATE"],
    ["persons/grace", "403 NEEDS_OPERATE"],
    [paris.directory, "403 NEEDS_PERSON"],
    ["people", "401"],
    ["persons/ada", "200"],
  ] as const) {
    using user = caller(filesOf(directory));
    assert.equal(await user.ask(DRILL_ROUTE.path, "POST", body), answer);
  }
});

test("a revoked certificate is refused at once on open connections, even after an old or damaged CRL is installed", async () => {
  const list = join(certificates, paris.directory, "persons-ca.crl");
  const old = join(root, "old.crl");
  copyFileSync(list, old);
  const lost = filesOf("persons/mallory");
  using mallory = caller(lost);
  assert.equal(await mallory.ask(AGENT_ROUTES.live.path), "200");
  await revokeCertificates(directories, "mallory", now);
  const refused = await until("the list counts", 5_000, async () => {
    const answer = await mallory.ask(AGENT_ROUTES.live.path);
    return answer.endsWith("200") ? null : answer;
  });
  assert.equal(refused, "same 403 CERTIFICATE_WITHDRAWN");
  assert.equal(await types("persons/mallory", "pause"), "2 CERTIFICATE_WITHDRAWN");

  copyFileSync(old, list);
  logLines.length = 0;
  writeFileSync(join(certificates, paris.directory, "ca.crl"), "damaged");
  await until("the damaged list is told", 5_000, async () => (logLines.length > 0 ? true : null));
  assert.match(logLines.join("\n"), /WITHDRAWN_LIST_DAMAGED/);
  using again = caller(lost);
  assert.equal(await again.ask(AGENT_ROUTES.live.path), "403 CERTIFICATE_WITHDRAWN");
  using ada = caller(filesOf("persons/ada"));
  assert.equal(await ada.ask(AGENT_ROUTES.live.path), "200");
});
