import assert from "node:assert/strict";
import { chmod, mkdtemp, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { planPostgresqlDelivery } from "./delivery.ts";

test("a target that the user has created gets the mode that the server requires", async (t) => {
  const dataDirectory = await mkdtemp(join(tmpdir(), "outlast-delivery-"));
  t.after(() => rm(dataDirectory, { recursive: true }));
  await chmod(dataDirectory, 0o755);
  await (await planPostgresqlDelivery({ dataDirectory, programs: {} }, t.signal)).finish();
  assert.equal((await stat(dataDirectory)).mode & 0o777, 0o700);
});
