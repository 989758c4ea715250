// Runs command lines with the last release and with this one, each on its own copy of the same inputs.
import assert from "node:assert/strict";
import { chmod, cp, mkdir, mkdtemp, readdir, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { NET } from "../../support/loopback.ts";
import { BACKUP_CASES, CERTIFICATE_CASES, FILE_CASES, RESTORE_CASES, VOLUME_CASES } from "../cases.ts";
import { differences, type Observation } from "../compare.ts";
import { earlierRelease, LAST_RELEASE, programIn, recorded, SECOND_RELEASE } from "../earlier-release.ts";
import { observeUrl } from "../requests.ts";
import { runCases, type Session } from "../run-cases.ts";
import {
  POSTGRESQL_PASSWORD,
  startPostgresqlServer,
} from "../../engines/targets/servers/postgresql-server.ts";

type Scenario = (session: Session, host: string) => Promise<readonly Observation[]>;

/** A read that misses a completed write. */
const STALE_READ = `{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 2}
`;

async function assertCompatible(scenario: Scenario): Promise<void> {
  const programs = [programIn(await earlierRelease(LAST_RELEASE)), outlastCommand()];
  const results = await Promise.allSettled(
    programs.map(async (program, index) => {
      const directory = await mkdtemp(join(tmpdir(), "outlast-released-"));
      try {
        await chmod(directory, 0o755); // under root, PostgreSQL runs as another user
        return await scenario({ program, isCurrent: index === 1, directory }, `127.${NET}.1.${index + 1}`);
      } finally {
        await removeTree(directory);
      }
    }),
  );
  const [released = [], current = []] = results.map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
  assert.deepEqual(differences(released, current), []);
}

const writeSecret = (directory: string, name: string, text: string) =>
  writeFile(join(directory, name), text, { mode: 0o600 });

test("check, judge, convert and drill are compatible with 0.1.0", () =>
  assertCompatible(async (session) => {
    const { directory } = session;
    await cp(join(await earlierRelease(LAST_RELEASE), "examples"), join(directory, "examples"), {
      recursive: true,
    });
    await cp(recorded(SECOND_RELEASE, "evidence"), join(directory, "evidence"), {
      recursive: true,
      filter: (path) => !path.endsWith("report.html"),
    });
    await writeFile(
      join(directory, "invalid.yaml"),
      "apiVersion: outlast.dev/v1alpha1\nkind: RecoveryPlan\n",
    );
    await writeFile(join(directory, "stale.edn"), STALE_READ);
    const [DRILL = ""] = await readdir(join(directory, "evidence"));
    return await runCases(FILE_CASES, { ...session, variables: { DRILL } });
  }));

test("certificates are compatible with 0.1.0", () =>
  assertCompatible(async (session) => {
    const example = await readFile(
      join(await earlierRelease(LAST_RELEASE), "examples/postgresql-yours.yaml"),
      "utf8",
    );
    let sites = 0;
    const plan = example
      .replaceAll(/region: [a-z-]+/g, (region) => `${region}, address: 127.0.0.${(sites += 1)}`)
      .replace("\nspec:\n", "\nspec:\n  certificates: required\n");
    await writeFile(join(session.directory, "signed.yaml"), plan);
    return await runCases(CERTIFICATE_CASES, session);
  }));

test("volumes are compatible with 0.1.0", () =>
  assertCompatible((session, HOST) =>
    runCases(VOLUME_CASES, { ...session, variables: { HOST, DIRECTORY: session.directory } }),
  ));

test(`the backup repository of ${SECOND_RELEASE} restores to 150 rows, and the lost rows can be copied back`, () =>
  assertCompatible(async (session, host) => {
    const { directory } = session;
    const read = (name: string) => readFile(recorded(SECOND_RELEASE, name), "utf8");
    await runCommandOk(["tar", "-C", directory, "-xf", recorded(SECOND_RELEASE, "backup-repository.tar")]);
    await writeSecret(directory, "password", await read("backup-password.txt"));
    await writeSecret(directory, "wrong-password", "not the password\n");
    await using live = await startPostgresqlServer(host);
    await live.sql(
      "create table orders (id int primary key); insert into orders select generate_series(1, 10)",
    );
    const variables = {
      DIRECTORY: directory,
      TIME: (await read("backup-time.txt")).trim(),
      URL: `postgres://admin:${encodeURIComponent(POSTGRESQL_PASSWORD)}@${host}:${live.port}/postgres?sslmode=disable`,
    };
    return await runCases(RESTORE_CASES, { ...session, variables });
  }));

test("scheduled backups and their metrics are compatible with 0.1.0", () =>
  assertCompatible(async (session, HOST) => {
    const { directory } = session;
    await writeSecret(directory, "password", "a-test-password\n");
    await mkdir(join(directory, "files"));
    await writeFile(join(directory, "files/invoice.txt"), "42\n");
    return await runCases(
      BACKUP_CASES,
      { ...session, variables: { DIRECTORY: directory, HOST } },
      async () => [await observeUrl("backup status --listen", `http://${HOST}:9400/metrics`)],
    );
  }));
