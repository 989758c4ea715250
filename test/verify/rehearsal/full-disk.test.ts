// Rehearses on a small file system.
import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import type { RehearsalResult } from "../../../src/verify/rehearsal/result.ts";
import { createRehearsalRig } from "./rig.ts";

/** Runs the command with a tmpfs of this size on the directory, and then lists what is left on it. */
const ON_SMALL_DISK =
  'mount -t tmpfs -o "size=$1" tmpfs "$0" && shift && { "$@"; code=$?; ls -A "$0"; exit $code; }';

test("too little space is reported before the restore, and a disk that fills up stops the rehearsal", async () => {
  await using rig = await createRehearsalRig();
  const [media, disk] = [join(rig.root, "media"), join(rig.root, "disk")];
  for (const directory of [media, disk]) await mkdir(directory);
  await writeFile(join(media, "file"), "contents");
  await rig.backUp(`file://${media}`, "media");
  const file = await rig.writeRehearsal({
    directories: [{ name: "media", from: rig.repository, path: "/srv/media" }],
    services: [
      { name: "filler", command: "head -c 250M /dev/zero >/srv/media/filler; sleep 1000", once: true },
    ],
  });
  for (const [size, message] of [
    ["100m", /^DISK_FULL the restore needs at least/],
    ["410m", /^DISK_FULL the rehearsal was stopped/],
  ] as const) {
    const rehearse = outlastCommand("rehearse", "-f", file, "--directory", disk, "-o", "json");
    const argv = [
      "unshare",
      "--user",
      "--map-root-user",
      "--mount",
      "sh",
      "-c",
      ON_SMALL_DISK,
      disk,
      size,
      ...rehearse,
    ];
    const { code, stdout, stderr } = await runCommand(argv, { cwd: rig.root, timeoutMs: 200_000 });
    assert.equal(code, 3, stderr);
    // Whatever was left on the disk would follow the JSON.
    const { status } = JSON.parse(stdout) as RehearsalResult;
    assert.equal(status.outcome, "untested");
    assert.match(status.problems.map((each) => `${each.code} ${each.cause}`).join("\n"), message);
  }
});
