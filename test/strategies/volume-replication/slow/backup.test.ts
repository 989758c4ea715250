// Tests file backups of an application on a replicated volume. The first backup starts automatically, `outlast status`
// reports that there is none until then, and the backup scheduler does not prevent the volume from moving.
import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../../src/core/outcome.ts";
import { toolDirectories, provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import { volumeMountObstacle } from "../../../../src/storage/volumes/mount.ts";
import { runRig } from "../../../support/rig/run-rig.ts";
import { putRedisOnPath } from "../../../support/redis-on-path.ts";

interface RigReport {
  readonly before: string;
  readonly after: string;
  readonly codes: readonly (number | null)[];
  readonly isBack: boolean;
}

const skip = (await volumeMountObstacle())?.message ?? false;

test("backups of an application's files on a volume", { skip }, async () => {
  const signal = AbortSignal.timeout(120_000);
  const programs = ["nbdfuse", "restic"] as const;
  const tools = orThrow(await provideSystemTools(programs, defaultCacheDirectory(), signal));
  process.env["OUTLAST_RESTIC_RELEASES"] = "off"; // the distribution's restic is sufficient
  process.env["PATH"] = [...toolDirectories(tools), process.env["PATH"] ?? ""].join(":");
  await putRedisOnPath(signal);
  const [report] = await runRig<RigReport>(
    "test/storage/volumes/backup-rig.ts",
    [],
    240_000,
    undefined,
    false,
  );
  assert.ok(report !== undefined);
  assert.match(report.before, /there is no backup/);
  assert.doesNotMatch(report.after, /there is no backup/);
  assert.deepEqual(report.codes, [1, 0]);
  assert.equal(report.isBack, true);
});
