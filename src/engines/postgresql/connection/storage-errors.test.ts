import assert from "node:assert/strict";
import { test } from "node:test";
import { isLossOfFiles, isStorageDamage } from "./storage-errors.ts";

const judge = ([code, file, routine]: readonly [string, string, string]) =>
  isStorageDamage({ code, file, routine });

test("a missing, unreadable or corrupt file is damage", () => {
  for (const error of [
    ["58P01", "relmapper.c", "read_relmap_file"],
    ["XX000", "relmapper.c", "read_relmap_file"],
    ["42501", "md.c", "mdopenfork"],
    ["42501", "postinit.c", "InitPostgres"],
    ["42501", "controldata_utils.c", "get_controlfile"],
    ["22023", "miscinit.c", "ValidatePgVersion"],
    ["XX000", "relcache.c", "load_critical_index"],
    ["42501", "fd.c", "ReadDirExtended"],
    ["58030", "fd.c", "ReadDirExtended"],
    ["XX001", "bufmgr.c", "ReadBuffer_common"],
  ] as const)
    assert.equal(judge(error), true, error.join(" "));
});

test("load, locks, logins, settings and a dropped or invalid database are not damage", () => {
  for (const error of [
    ["53000", "md.c", "mdopenfork"],
    ["54000", "md.c", "mdextend"],
    ["53300", "postinit.c", "InitPostgres"],
    ["55P03", "postgres.c", "ProcessInterrupts"],
    ["57014", "postgres.c", "ProcessInterrupts"],
    ["28P01", "auth.c", "auth_failed"],
    ["42501", "postinit.c", "CheckMyDatabase"],
    ["58P01", "dfmgr.c", "internal_load_library"],
    ["58P01", "hbafuncs.c", "fill_hba_view"],
    ["3D000", "postinit.c", "InitPostgres"],
    ["55000", "postinit.c", "InitPostgres"],
  ] as const)
    assert.equal(judge(error), false, error.join(" "));
  assert.equal(isStorageDamage({ code: "ECONNREFUSED" }), false);
});

test("only a missing or corrupt file is a loss, and not an error that can pass", () => {
  for (const code of ["58P01", "22023", "3D000", "XX001", "XX002"])
    assert.equal(isLossOfFiles({ code }), true, code);
  for (const code of ["XX000", "42501", "58030"]) assert.equal(isLossOfFiles({ code }), false, code);
});
