// Each old spelling parses like its standard spelling, gives the same result when it is run, and is hidden from the help.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { ALIASES } from "../../src/cli/aliases.ts";
import { allCommands, commandPath } from "../../src/cli/command-tree.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";
import { parseCommandLine, splitCommandLine } from "./parse.ts";

const directory = mkdtempSync(join(tmpdir(), "outlast-aliases-"));
after(() => rmSync(directory, { recursive: true, force: true }));

const RESTORE = `restore --to ${directory}/restored`;
const STANZA = "backup run --repository pgbackrest:main";
const FILES = `backup run file://${directory} --repository ${directory}/repository --password-file ${directory}/password`;
const MISSING = `${directory}/missing`;
const SERVE = `volume serve --folder ${MISSING} --name data --size 1GiB --listen 127.0.0.1:1 --secret ${MISSING}`;
const ISSUE = `-f examples/etcd.yaml --certificates ${directory}/certificates`;

/** For each "command old": a command line with % in place of the spelling, and what running it prints. None needs a server. */
const CASES: Readonly<Record<string, readonly [line: string, output: RegExp]>> = {
  " put-back": ["% --into postgres://127.0.0.1:1/shop", /exactly one of --from and --undo/],
  "restore --at": [`${RESTORE} % '2026-01-31 08:15+01'`, /recovery target: 2026-01-31T07:15/],
  "restore --before-mistake": [`${RESTORE} % 'shop: select true' --xid 7`, /at: --xid, --target-query/],
  "restore --ask": [`${RESTORE} % nonsense`, /"nonsense" does not specify a database/],
  "backup run --ask": [
    `${FILES} --restore-test-every never % 'shop: select 1'`,
    /validation queries need a restore test/,
  ],
  "backup run --recovery-point": [`${FILES} %=5s`, /RPO|recovery point/],
  "backup run --prove-every": ["backup run % 1d", /no repository was specified/],
  "backup run --folder": [
    `${STANZA} --restore-test-every never % ${directory}`,
    /no restore tests are scheduled/,
  ],
  "backup status --recovery-point": ["backup status % 5m", /no repository was specified/],
  "backup status --prove-every": ["backup status % 1d", /no repository was specified/],
  "certificates make": [`certificates % ${ISSUE} --user ada`, /--user requires --roles/],
  "certificates issue --person": [`certificates issue ${ISSUE} % ada`, /--user requires --roles/],
  "certificates issue --may": [`certificates issue ${ISSUE} % operate`, /--roles requires --user/],
  "volume copies": ["volume % --in relative", /invalid value 'relative'/],
  "volume lead": [`volume % --folder ${MISSING} --epoch 2`, /VOLUME_SILENT/],
  "volume follow": [`volume % --folder ${MISSING}`, /VOLUME_SILENT/],
  "volume drbd lead": [`volume drbd % -f ${MISSING}`, /PLAN_/],
  "volume drbd follow": [`volume drbd % -f ${MISSING}`, /PLAN_/],
  "volume serve --other": [`${SERVE} % 127.0.0.1:2`, /VOLUME_SECRET/],
  "volume serve --silence": [`${SERVE} --peer 127.0.0.1:2 % 5`, /VOLUME_SECRET/],
  "volume open --at": ["volume open --zfs --in / --as / % '2026-01-31 08:15+01'", /a local POOL\/DATASET/],
};

async function outlast(line: string) {
  const { code, stdout, stderr } = await runCommand(outlastCommand(...splitCommandLine(line)), {
    timeoutMs: 60_000,
  });
  return { code, output: stdout + stderr };
}

for (const { command, old, standard } of ALIASES)
  test(`${`${command} ${old}`.trim()} behaves like ${standard}`, async () => {
    const [line, output] = CASES[`${command} ${old}`] ?? assert.fail("this alias has no test case");
    const [before, now] = [line.replace("%", old), line.replace("%", standard)];
    assert.deepEqual(await parseCommandLine(before), await parseCommandLine(now));
    const [ranBefore, ranNow] = await Promise.all([outlast(before), outlast(now)]);
    assert.match(ranNow.output, output);
    assert.deepEqual(ranBefore, ranNow);
  });

test("the help shows only the standard spelling", async () => {
  const commands = allCommands(await buildProgram());
  for (const { command, old, standard } of ALIASES) {
    const help = commands.find((each) => commandPath(each) === command)?.helpInformation() ?? "";
    assert.match(help, new RegExp(`^ {2}${standard} `, "m"));
    assert.doesNotMatch(help, new RegExp(`(^ {2}|\\|)${old} `, "m"));
  }
  assert.match((await outlast("help put-back")).output, /^Usage: outlast restore-rows \[options\]\n/);
});

test("both spellings with different values are a usage error, in either order", async () => {
  for (const flags of ["--rpo 1m --recovery-point 5m", "--recovery-point 5m --rpo 1m"]) {
    const { code, output } = await outlast(`backup status ${flags}`);
    assert.equal(code, 2);
    assert.match(
      output,
      /^outlast: USAGE --recovery-point is an alias of --rpo, and they were given different/,
    );
  }
});

test("both spellings may repeat one value, and share a repeatable flag", async () => {
  assert.equal(
    (await parseCommandLine("backup status --rpo 1m --recovery-point 60s")).options["rpo"],
    60_000,
  );
  await parseCommandLine(`${RESTORE} --at '5 minutes ago' --target-time '5 minutes ago'`);
  const { options } = await parseCommandLine(`${RESTORE} --ask 'a: 1' --query 'b: 2' --ask 'c: 3'`);
  assert.deepEqual(options["query"], ["a: 1", "b: 2", "c: 3"]);
});

test("an old spelling conflicts with the same options", async () => {
  await assert.rejects(parseCommandLine(`certificates make ${ISSUE} --person ada --from ${directory}`), {
    code: "commander.conflictingOption",
  });
});
