// Rehearses dumps of MariaDB series that this host's distribution may not have.
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { createRehearsalRig } from "../rig.ts";

const dumpOf = (version: string): string => `-- MariaDB dump 10.19
-- Server version\t${version}-MariaDB
CREATE TABLE embeddings (value vector(2) NOT NULL);
INSERT INTO embeddings VALUES (VEC_FromText('[1,2]'));
-- Dump completed
`;

test("the dump's series is fetched, and one that no source has is not blamed on the backup", async () => {
  await using rig = await createRehearsalRig();
  await writeFile(join(rig.root, "dump"), dumpOf("11.8.3"));
  const fetched = await rig.run(["dump"]);
  assert.equal(fetched.code, 0, fetched.all);
  assert.match(fetched.status.sources[0]?.version ?? "", /^11\.8\./);
  await writeFile(join(rig.root, "dump"), dumpOf("19.9.1"));
  const unknown = await rig.run(["dump"]);
  assert.equal(unknown.code, 3, unknown.all);
  assert.equal(unknown.status.problems[0]?.code, "HOST_CANNOT_TEST");
});
