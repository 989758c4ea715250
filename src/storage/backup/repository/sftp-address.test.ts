import assert from "node:assert/strict";
import { test } from "node:test";
import { sftpSshArguments } from "./sftp-address.ts";

for (const [address, expected] of [
  ["backup@vault:/copies", ["-l", "backup", "vault", "-s", "sftp"]],
  ["backup@corp@vault:/copies", ["-l", "backup@corp", "vault", "-s", "sftp"]],
  ["vault:copies", ["vault", "-s", "sftp"]],
  ["//backup@vault:2222//copies", ["-p", "2222", "-l", "backup", "vault", "-s", "sftp"]],
  ["//[2001:db8::1]/copies", ["2001:db8::1", "-s", "sftp"]],
  ["-oProxyCommand=x:/copies", null],
  ["copies", null],
] as const)
  test(`${address}: ${expected === null ? "no server" : expected.join(" ")}`, () =>
    assert.deepEqual(sftpSshArguments(address), expected));
