// The messages are actual output of restic 0.14 for failing directories, SFTP servers and buckets.
import assert from "node:assert/strict";
import { test } from "node:test";
import { hasOnlyMetadataErrors, repositoryFailure } from "./restic-failures.ts";

const notOpened = (why: string) =>
  `Fatal: unable to open config file: Stat: ${why}\nIs there a repository at the following location?\ns3:http://vault/backups/x\n`;
const CASES: readonly [code: string, told: RegExp, words: string][] = [
  ["REPOSITORY_MISSING", /no repository/, notOpened("The specified key does not exist.")],
  ["REPOSITORY_MISSING", /^the bucket does not exist/, notOpened("The specified bucket does not exist.")],
  ["REPOSITORY_UNREACHABLE", /refused/, notOpened("dial tcp 127.0.0.1:9: connect: connection refused")],
  [
    "REPOSITORY_FAILED",
    /storage may be full/,
    "Save(<data/515f3c1703>): client.PutObject: You did not provide the number of bytes specified by the Content-Length HTTP header.",
  ],
  ["REPOSITORY_FORBIDDEN", /user/, notOpened("No user exists with the provided access key ID.")],
  [
    "REPOSITORY_FORBIDDEN",
    /signature/,
    notOpened("The request signature we calculated does not match the signature you provided."),
  ],
  [
    "REPOSITORY_FORBIDDEN",
    /publickey/,
    "subprocess ssh: backup@vault: Permission denied (publickey).\nFatal: unable to open repository at sftp:backup@vault:/x: unable to start the sftp session, error: EOF\n",
  ],
  [
    "REPOSITORY_UNREACHABLE",
    /^SSH host key verification failed/,
    "subprocess ssh: Host key verification failed.\nFatal: unable to open repository at sftp:backup@vault:/x: unable to start the sftp session, error: EOF\n",
  ],
  [
    "REPOSITORY_UNREACHABLE",
    /^the repository is unreachable \(unable to open repository at sftp:vault:\/x: unable to start the sftp session/,
    '{"message_type":"exit_error","code":1,"message":"Fatal: unable to open repository at sftp:vault:/x: unable to start the sftp session, error: EOF"}\n',
  ],
  [
    "REPOSITORY_DAMAGED",
    /pack 24ff1a9b failed to download/,
    "Load(<data/24ff1a9b91>, 11460866, 0) returned error, retrying after 1.31s: ReadFull: unexpected EOF\npack 24ff1a9b failed to download: StreamPack: ReadFull: unexpected EOF\n[0:44] 100.00%  10 / 10 packs\n\nFatal: repository contains errors\n",
  ],
  [
    "REPOSITORY_MISSING",
    /no such file or directory\)$/,
    // From 0.17 on, `--json` wraps the whole message in one line.
    JSON.stringify({
      message_type: "exit_error",
      code: 10,
      message:
        "Fatal: repository does not exist: unable to open config file: stat /vault/config: no such file or directory\nIs there a repository at the following location?\n/vault",
    }),
  ],
  [
    "REPOSITORY_FULL",
    /no space left/,
    "Fatal: unable to save snapshot: write /vault/data/2b/2ba7-tmp-366: no space left on device",
  ],
  [
    "REPOSITORY_FULL",
    /^the repository's storage is full \(write \/vault/,
    "/usr/bin/restic exited with code 1: write /vault/locks/66ee-tmp-403: no space left on device\ngithub.com/restic/restic/internal/backend/local.(*Local).Save\n\tgithub.com/restic/restic/internal/backend/local/local.go:170\nunable to create lock in backend\n",
  ],
];

for (const [code, expected, output] of CASES)
  test(`${code}: ${expected.source}`, () => {
    const { code: found, what } = repositoryFailure(output, "the vault");
    assert.equal(found, code);
    assert.match(what, expected);
    assert.doesNotMatch(what, /\n|Is there a repository|Fatal/);
  });

test("a restore's errors count as those of metadata only if all of them are", () => {
  const owner = "ignoring error for /log/a.zst: lchown out/log/a.zst: invalid argument\n";
  const older = "ignoring error for /log: Lchown: lchown out/log: operation not permitted\n";
  const content = "ignoring error for /log/b.zst: ciphertext verification failed\n";
  const end = (count: number) => `Fatal: There were ${count} errors\n`;
  const outputs = [owner + older + end(2), owner + content + end(2), owner, "Fatal: no snapshot found\n"];
  assert.deepEqual(outputs.map(hasOnlyMetadataErrors), [true, false, false, false]);
});
