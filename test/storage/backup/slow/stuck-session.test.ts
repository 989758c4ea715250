// A transfer must end if only its own SFTP session is stuck, but not while it waits for the database.
import { randomBytes } from "node:crypto";
import assert from "node:assert/strict";
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { systemTool } from "../../../support/provisioning.ts";
import { createQuickRepository } from "../quick-repository.ts";
import { openResticRepository } from "../../../../src/storage/backup/repository/restic-repository.ts";
import { NET } from "../../../support/loopback.ts";
import { startSftpServer } from "../sftp-server.ts";

const STALL_MS = 4_000;
/** More than twice the idle limit of a transfer. */
const PAUSE = "sleep 30";
const DISCARD_AFTER_1_MB = "{ stdbuf -o0 head -c 1000000; cat >/dev/null; :; }";

test("idle transfers", { concurrency: true }, async (t) => {
  const signal = AbortSignal.timeout(240_000);
  const root = await mkdtemp(join(tmpdir(), "outlast-stuck-"));
  t.after(() => removeTree(root));
  const [path, passwordFile, files] = [join(root, "repository"), join(root, "password"), join(root, "files")];
  await writeFile(passwordFile, "a password\n", { mode: 0o600 });
  await createQuickRepository(path, passwordFile);
  await mkdir(files);
  await writeFile(join(files, "data"), randomBytes(3e6));
  await writeFile(join(files, "zeros"), Buffer.alloc(8e6));
  await using server = await startSftpServer(`127.${NET}.1.1`, signal);
  const options = { restic: await systemTool("restic"), cacheDirectory: root };
  const direct = openResticRepository({ storage: { kind: "folder", path }, passwordFile }, options);
  const { snapshot } = await direct.storeDirectory(files, { id: "files" }, signal);
  await writeFile(
    join(root, "ssh"),
    `#!/bin/sh\nPATH='${server.path}'\n${DISCARD_AFTER_1_MB} | ssh "$@" | ${DISCARD_AFTER_1_MB}\n`,
    { mode: 0o755 },
  );
  process.env["PATH"] = `${root}:${server.path}`;
  const location = { kind: "sftp", address: server.address(path).slice("sftp:".length) } as const;
  const repository = openResticRepository(
    { storage: location, passwordFile },
    { ...options, stallMs: STALL_MS },
  );
  await writeFile(join(root, "wrapper"), `#!/bin/sh\n'${options.restic}' "$@"\nexit $?\n`, { mode: 0o755 });
  const wrapped = openResticRepository(
    { storage: location, passwordFile },
    { ...options, restic: join(root, "wrapper"), stallMs: STALL_MS },
  );
  const limit = { signal: AbortSignal.timeout(90_000) };
  const stored = { id: "base", file: "base.tar", member: null, partBytes: 2 ** 30 };
  const tar = (before: string, file: string) => ({
    argv: ["sh", "-c", `${before}; tar -cC ${files} ${file}`],
  });
  const sink = (before: string) => ({ argv: ["sh", "-c", `${before}; cat >/dev/null`] });
  const fails = (transfer: Promise<unknown>) => assert.rejects(transfer, /no response within 12 s/);
  const cases = {
    "a stuck backup fails": () => fails(repository.storeArchive(tar(":", "data"), stored, limit)),
    "a stuck restore fails": () => fails(repository.stream(snapshot, "/files/data", sink(":"), limit)),
    "a stuck backup fails through a wrapper script": () =>
      fails(wrapped.storeStream({ argv: ["head", "-c", "3000000", "/dev/urandom"] }, stored, limit)),
    "a stuck direct restore fails through a wrapper script": () =>
      fails(wrapped.stream(snapshot, "/files/data", sink(":"), { ...limit, isDirect: true })),
    "a packed backup waits": () => repository.storeArchive(tar(PAUSE, "zeros"), stored, limit),
    "a streamed backup waits": () => repository.storeStream(tar(PAUSE, "zeros"), stored, limit),
    "a restore waits": () => repository.stream(snapshot, "/files/zeros", sink(PAUSE), limit),
    "a direct restore waits": () =>
      repository.stream(snapshot, "/files/zeros", sink(PAUSE), { ...limit, isDirect: true }),
  };
  await Promise.all(Object.entries(cases).map(([name, run]) => t.test(name, async () => void (await run()))));
});
