import assert from "node:assert/strict";
import { test } from "node:test";
import { isCausedByHost } from "./blame.ts";

test("what this host lacks or cannot reach is not blamed on the backup", () => {
  for (const code of [
    "DISK_FULL",
    "ENGINE_NOT_AVAILABLE",
    "ENGINE_VERSION_UNKNOWN",
    "ENVIRONMENT_FAILED",
    "NAMESPACES_FORBIDDEN",
    "REPOSITORY_FORBIDDEN",
    "REPOSITORY_PASSWORD_WRONG",
    "REPOSITORY_UNREACHABLE",
    "RESTORED_CANNOT_START",
    "TOOLS_MISSING",
  ] as const)
    assert.equal(isCausedByHost({ code, what: "" }, "recover"), true, code);
});

test("a missing or damaged backup is bad on any host, unless the disk was full", () => {
  for (const code of [
    "BACKUP_LOG_MISSING",
    "BACKUP_NOT_LOADED",
    "BACKUP_PAGE_DAMAGED",
    "DUMP_UNREADABLE",
    "NO_BACKUP",
    "REPOSITORY_DAMAGED",
    "RESTORED_DOES_NOT_START",
    "SERVICE_NOT_READY",
  ] as const)
    assert.equal(isCausedByHost({ code, what: "" }, "find"), false, code);
  const what = 'could not extend file "base/5/16384": No space left on device';
  assert.equal(isCausedByHost({ code: "BACKUP_NOT_LOADED", what }, "recover"), true);
});

test("another tool's failure is blamed on the backup only after that tool has listed the repository", () => {
  const code = "PGBACKREST_FAILED";
  assert.equal(isCausedByHost({ code, what: "unable to load info file" }, "find"), true);
  assert.equal(isCausedByHost({ code, what: "zlib threw error: [-3] data error" }, "recover"), false);
  assert.equal(isCausedByHost({ code, what: "unable to connect to 's3:443'" }, "recover"), true);
});
