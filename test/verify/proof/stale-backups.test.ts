// Tests that a scheduled rehearsal does not pass on a backup that is no longer renewed.
import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { createRehearsalRig } from "../rehearsal/rig.ts";

const DUMP = `--
-- PostgreSQL database dump
--
CREATE TABLE public.orders (created timestamptz);
INSERT INTO public.orders VALUES (now() - interval '90 days');
--
-- PostgreSQL database dump complete
--
`;

test("a weekly rehearsal passes on old data only if an RPO objective allows it", async () => {
  await using rig = await createRehearsalRig();
  const [records, from] = [join(rig.root, "records"), join(rig.root, "shop.sql")];
  await mkdir(records);
  await writeFile(from, DUMP);
  async function rehearse(changes: object = {}) {
    const proof = { records, schedule: { cron: "0 3 * * sun" } };
    const { code, status } = await rig.rehearse({ databases: [{ name: "shop", from }], proof, ...changes });
    return [code, ...status.problems.map((problem) => problem.code)];
  }
  assert.deepEqual(await rehearse(), [5, "DATA_AGE_UNKNOWN"], "the file is new, but its data is not");
  const { code, stdout } = await runCommand(outlastCommand("status", "-f", join(rig.root, "rehearsal.yaml")));
  assert.equal(code, 5);
  assert.match(stdout, /DATA_AGE_UNKNOWN/);
  assert.deepEqual(
    await rehearse({ proof: { records } }),
    [5, "DATA_AGE_UNKNOWN"],
    "the schedule is still stored",
  );
  assert.deepEqual(await rehearse({ proof: undefined }), [0]);
  const ofClock = [{ name: "shop", from, dump: { timeQuery: "shop: select extract(epoch from now())" } }];
  assert.deepEqual(await rehearse({ databases: ofClock }), [1, "DATA_AGE_UNKNOWN"]);

  const agedDays = (days: number) => {
    const timeQuery = `shop: select extract(epoch from max(created) + interval '${90 - days} days') from orders`;
    return [{ name: "shop", from, dump: { timeQuery } }];
  };
  assert.deepEqual(
    await rehearse({ databases: agedDays(0) }),
    [1, "DATA_AGE_UNKNOWN"],
    "the load computed this time",
  );
  assert.deepEqual(await rehearse({ databases: agedDays(7.5) }), [0]);
  assert.deepEqual(await rehearse({ databases: agedDays(8.5) }), [5, "REHEARSAL_BACKUP_STALE"]);
  assert.deepEqual(await rehearse({ databases: agedDays(90), objectives: { rpo: "100d" } }), [0]);
});
