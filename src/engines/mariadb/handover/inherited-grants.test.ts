import assert from "node:assert/strict";
import { test } from "node:test";
import { decideRoutineGrants, grantsOfChangedRoutines, type RoutineGrant } from "./inherited-grants.ts";
import type { AccountPrivileges } from "./routine-creators.ts";

const ROUTINE = "PROCEDURE `app`.`p`";
const CREATE = "CREATE DEFINER=`owner`@`%` PROCEDURE `app`.`p`() SELECT 1";
const NOBODY: RoutineGrant = {
  routine: ROUTINE,
  created: "1",
  account: null,
  isDefiner: false,
  isSelfGranted: false,
};
const OWNER = { ...NOBODY, account: "`owner`@`%`", isDefiner: true, isSelfGranted: true };
const AUTHOR = { ...NOBODY, account: "`author`@`%`", isSelfGranted: true };
const account = (user: string, more: Partial<AccountPrivileges> = {}): AccountPrivileges => ({
  user,
  host: "%",
  canCreate: false,
  canNameDefiner: false,
  needsNoGrant: false,
  ...more,
});

/** Returns the corrections, followed by the accounts that are reported. */
function decide(
  recorded: readonly RoutineGrant[],
  own: readonly RoutineGrant[],
  texts: readonly string[],
  { accounts = [account("owner"), account("author")], gap = null as string | null } = {},
): string[] {
  const gtid = { domain: 0, server: 1, sequence: 1 };
  const statements = texts.map((text) => ({ database: "", text, offset: 0, gtid }));
  const history = { recorded, binlog: { statements, gap, lastWriteSecond: 0 } };
  const { corrections, unverified } = decideRoutineGrants(grantsOfChangedRoutines(own, history), {
    ...history,
    accounts: new Map([["app", accounts]]),
  });
  return [...corrections, ...unverified.map((name) => name.replace(`${ROUTINE} for `, ""))];
}
const REVOKED = `REVOKE Execute, Alter Routine ON ${ROUTINE} FROM ${OWNER.account}`;

test("a recorded grant is restored only if nothing can have removed it since", () => {
  assert.deepEqual(
    decide([{ ...AUTHOR, only: "Execute" }], [NOBODY], ["REVOKE SELECT ON app.* FROM other"]),
    [`GRANT Execute ON ${ROUTINE} TO ${AUTHOR.account}`],
  );
  for (const text of [
    "REVOKE ALL PRIVILEGES, GRANT OPTION FROM 'author'@'%'",
    "CREATE OR REPLACE USER author",
    "FLUSH PRIVILEGES",
    CREATE,
  ])
    assert.deepEqual(decide([AUTHOR], [NOBODY], [text]), [AUTHOR.account], text);
  assert.deepEqual(decide([AUTHOR], [NOBODY], [], { gap: "purged" }), [AUTHOR.account]);
});

test("the grant of a dropped account is forgotten, and that of a renamed one is reported", () => {
  const accounts = [account("owner")];
  assert.deepEqual(decide([AUTHOR], [NOBODY], ["DROP USER author"], { accounts }), []);
  assert.deepEqual(decide([AUTHOR], [NOBODY], ["RENAME USER author TO b"], { accounts }), [AUTHOR.account]);
});

test("a definer's grant on a new routine is revoked only if the definer cannot have created it", () => {
  assert.deepEqual(
    decide([], [OWNER], [CREATE, "GRANT SELECT ON app.t TO PUBLIC", "REVOKE SELECT ON app.* FROM b"]),
    [REVOKED],
  );
  assert.deepEqual(decide([], [OWNER], [CREATE], { accounts: [account("owner", { canCreate: true })] }), [
    OWNER.account,
  ]);
  for (const text of [
    "REVOKE CREATE ROUTINE ON app.* FROM owner",
    "REVOKE deployer FROM team",
    "DROP ROLE deployer",
    "GRANT ALL ON PROCEDURE app.p TO owner",
  ])
    assert.deepEqual(decide([], [OWNER], [CREATE, text]), [OWNER.account], text);
});

test("a new routine is reported if its creator's privileges may have changed since", () => {
  assert.deepEqual(decide([], [NOBODY], ["GRANT ALL ON app.* TO author", CREATE]), []);
  for (const text of ["GRANT ALL ON app.* TO author", "REVOKE SET USER ON *.* FROM author"])
    assert.deepEqual(decide([], [NOBODY], [CREATE, text]), ["its creator"], text);
});
