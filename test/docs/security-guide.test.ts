// Runs the `certificates` commands of docs/how-to/security.md as written, with the tutorial's plan.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { parseJoinToken } from "../../src/platform/certificates/join-token.ts";
import { removeTree } from "../../src/platform/runtime/files/files.ts";
import { type CommandResult, runCommandOk } from "../../src/platform/runtime/process.ts";
import { readServersPages } from "../deploy/systemd/manual-page.ts";
import { commandsFor } from "./operations-guides.ts";
import { pathWithOutlast } from "./outlast-on-path.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-security-guide-"));
after(() => removeTree(root));
await writeFile(join(root, "plan.yaml"), readServersPages().plans[1]);
const PATH = await pathWithOutlast(root);
const remaining = new Set(commandsFor("test/docs/security-guide.test.ts"));

const shell = (line: string) =>
  runCommandOk(["sh", "-c", line], { cwd: root, env: { PATH, OUTLAST_CERTIFICATES: "certificates" } });
const read = (path: string) => readFile(join(root, "certificates", path));
const certificate = async (path: string) => new X509Certificate(await read(path));

/** Throws unless every command of the section exits with 0. */
async function follow(heading: string): Promise<CommandResult[]> {
  const results: CommandResult[] = [];
  for (const command of remaining) {
    if (command.heading !== heading) continue;
    remaining.delete(command);
    results.push(await shell(command.line));
  }
  return results;
}

test("The join token: a gateway gets a token of its own, which can be revoked by name", async () => {
  await assert.rejects(shell("outlast certificates token -f plan.yaml"), /JOIN_TOKEN_MISSING/);
  const { stdout } = await shell("outlast certificates token -f plan.yaml --create");
  assert.equal(stdout, String(await read("join-token")));
  await follow("The join token");
  const token = parseJoinToken(await readFile(join(root, "gateway-token"), "utf8"), "shop", "");
  assert.ok(token.kind === "gateway");
  await shell("outlast certificates revoke -f plan.yaml gateway/eu-west");
  const serial = Buffer.from(new X509Certificate(token.pems.certificate).serialNumber, "hex");
  assert.ok((await read("ca.crl")).includes(serial));
});

test("Users and roles: the user gets a certificate with the role, and the hint is about a user", async () => {
  const [issue] = await follow("Users and roles");
  const ada = await certificate("persons/ada/tls.crt");
  assert.match(ada.subject, /^CN=ada$/m);
  assert.match(ada.subject, /^OU=outlast:operate$/m);
  assert.ok(ada.verify((await certificate("persons-ca.crt")).publicKey));
  assert.match(issue?.stderr ?? "", /give certificates\/persons\/ada to ada, to use with --certificates/);
  assert.doesNotMatch(issue?.stderr ?? "", /that machine|the others/);
});

test("Renew certificates: one that expires within 30 days is renewed with the same key, and the hint names it", async () => {
  await shell("outlast certificates issue -f plan.yaml --user grace --roles look --days 10");
  const before = await certificate("persons/grace/tls.crt");
  const [renew, list] = await follow("Renew certificates");
  const renewed = await certificate("persons/grace/tls.crt");
  assert.ok(renewed.validToDate > before.validToDate);
  assert.ok(renewed.publicKey.equals(before.publicKey));
  assert.match(renew?.stderr ?? "", /give certificates\/persons\/grace to grace/);
  assert.match(list?.stdout ?? "", /^person\/ada .*\nperson\/grace .*\n$/);
});

test("Revoke a certificate: the user's serial number enters persons-ca.crl", async () => {
  const serial = Buffer.from((await certificate("persons/ada/tls.crt")).serialNumber, "hex");
  assert.ok(!(await read("persons-ca.crl")).includes(serial));
  await follow("Revoke a certificate");
  assert.ok((await read("persons-ca.crl")).includes(serial));
});

test("no command of the page was left out", () => {
  assert.deepEqual([...remaining], []);
});
