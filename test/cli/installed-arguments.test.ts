// An upgrade replaces the program but not the systemd units, so the arguments that 0.1.0 wrote into them must still work.
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCommandLine } from "./parse.ts";

test("the backup service of 0.1.0 keeps its work directory, where unarchived WAL waits", async () => {
  const { options } = await parseCommandLine(
    "backup run -f /etc/outlast/plan.yaml --folder /var/lib/outlast/backup/shop",
  );
  assert.equal(options["workDir"], "/var/lib/outlast/backup/shop");
});
