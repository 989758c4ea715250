// Runs the drill of docs/how-to/application-backups.md#restore-or-fail-over.
import assert from "node:assert/strict";
import { mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { parse, stringify } from "yaml";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { saveNodeImage } from "../claims/images.ts";
import { KEPT_LOGS } from "../cluster-access.ts";

const EXAMPLE = "examples/application-backups";
const options = { skip: process.getuid?.() !== 0 && "needs root", timeout: 1_800_000 };

async function drill(
  t: TestContext,
  change: object,
  expectedCode: number,
  edit = (manifests: string) => manifests,
) {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-application-drill-"));
  const backup = parse(await readFile(`${EXAMPLE}/backup.yaml`, "utf8"));
  const file = join(directory.path, "backup.yaml");
  await writeFile(file, stringify({ ...backup, spec: { ...backup.spec, ...change } }));
  const manifests = join(directory.path, "gallery.yaml");
  await writeFile(manifests, edit(await readFile(`${EXAMPLE}/gallery.yaml`, "utf8")));
  const args = `drill run delete-cluster --kubernetes --target http://gallery --application ${EXAMPLE}/requests.yaml -o json`;
  const image = await saveNodeImage(directory.path, t.signal);
  const { code, stdout, stderr } = await runCommand(
    outlastCommand(
      ...args.split(" "),
      "-f",
      file,
      "--manifests",
      manifests,
      "--image",
      image,
      "--evidence",
      KEPT_LOGS ?? directory.path,
    ),
    { inheritsEnvironment: true, timeoutMs: 1_500_000 },
  );
  assert.equal(code, expectedCode, stderr + stdout.slice(0, 4_000));
  t.diagnostic(stderr);
  return JSON.parse(stdout).items[0].status;
}

test(
  "an application returns in a second cluster, and loses only the writes after its backup",
  options,
  async (t) => {
    const { acknowledgedWrites, lostAcknowledgedWrites } = await drill(t, {}, 0);
    assert.ok(lostAcknowledgedWrites > 0 && lostAcknowledgedWrites < acknowledgedWrites - 100);
  },
);

test(
  "one earlier write that the backup lacks fails the drill, although the RPO objective would allow it",
  options,
  async (t) => {
    const deletion = 'database.exec("delete from uploads where rowid = 50")';
    const { objectives } = await drill(t, { standby: "Warm" }, 1, (text) =>
      text.replace("process.exit()", `{ ${deletion}; process.exit(); }`),
    );
    assert.partialDeepStrictEqual(objectives, [{ unit: "writes", measured: 1, met: false }]);
  },
);
