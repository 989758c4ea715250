// Translates restic's error output into Outlast's errors. Pure.
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import type { Failure } from "../../../core/outcome.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";

interface KnownFailure {
  /** Matches within a single line. */
  readonly pattern: RegExp;
  readonly code: ErrorCode;
  readonly what: string;
  readonly next: string;
}

const KNOWN_FAILURES: readonly KnownFailure[] = [
  {
    pattern: /error loading snapshot/i,
    code: "BACKUP_RECORD_UNREADABLE",
    what: "a snapshot cannot be read",
    next: "run 'outlast backup verify', which names the file and what to do",
  },
  {
    pattern: /wrong password or no key found/i,
    code: "REPOSITORY_PASSWORD_WRONG",
    what: "the repository password is wrong",
    next: "use the password file that the repository was initialised with; backups cannot be decrypted without it",
  },
  {
    pattern:
      /no space left on device|disk quota exceeded|QuotaExceeded|StorageFull|minimum free (?:drive|disk) threshold|bucket quota exceeded|storage cap exceeded/i,
    code: "REPOSITORY_FULL",
    what: "the repository's storage is full",
    next: "free some space first, because pruning needs a little too, then reduce retention. Existing backups are not affected",
  },
  {
    pattern: /already locked/i,
    code: "REPOSITORY_LOCKED",
    what: "the repository is locked by another process, or by one that crashed while pruning",
    next: "try again in half an hour; if no other process is using the repository, remove the stale lock with 'restic unlock'",
  },
  {
    pattern: /host key verification failed|no .* host key is known/i,
    code: "REPOSITORY_UNREACHABLE",
    what: "SSH host key verification failed",
    next: "run 'ssh USER@HOST' once as the user that Outlast runs as, and verify the host key",
  },
  {
    pattern:
      /access denied|permission denied|AccessDenied|InvalidAccessKeyId|access key id|request signature|403 Forbidden|account is disabled|token has expired/i,
    code: "REPOSITORY_FORBIDDEN",
    what: "access to the repository was denied",
    next: "give the user that Outlast runs as read and write access to the repository",
  },
  {
    pattern:
      /connection refused|connection reset|no such host|no route to host|i\/o timeout|connection timed out|TLS handshake|unable to start the sftp session|network is unreachable|Connection closed|could not resolve|ssh command exited|connection lost|closed by remote host|client_loop: |server \S+ not responding|Service Unavailable|Bad Gateway|Gateway Time-?out/i,
    code: "REPOSITORY_UNREACHABLE",
    what: "the repository is unreachable",
    next: "check the network connection and the repository's server; scheduled backups are retried automatically",
  },
  {
    // MinIO responds like this if its disk fills up during an upload.
    pattern: /did not provide the number of bytes specified|IncompleteBody/i,
    code: "REPOSITORY_FAILED",
    what: "the S3 server took only part of an upload, so its storage may be full",
    next: "check the free space of the S3 server, then the network connection and any proxy; existing backups are not affected",
  },
  {
    pattern: /NoSuchBucket|bucket does not exist/i,
    code: "REPOSITORY_MISSING",
    what: "the bucket does not exist",
    next: "check the bucket name, or create the bucket with your S3 provider's tools, preferably with object lock (docs/how-to/backup.md#protect-backups-from-deletion-with-s3-object-lock)",
  },
  {
    pattern:
      /Is there a repository at the following location|config file does not exist|unable to open config/i,
    code: "REPOSITORY_MISSING",
    what: "no repository was found at this location",
    next: "check the location and that its file system is mounted, or create a repository with 'outlast backup init'; if the workload is still bootstrapping, just wait for its first backup",
  },
  {
    pattern:
      /repository contains errors|does not match|invalid data returned|ciphertext verification failed|pack .* (?:is damaged|not found|does not exist)|unexpected EOF|blob not found|Unknown blob|not found in (?:the )?index/i,
    code: "REPOSITORY_DAMAGED",
    what: "the repository is corrupt",
    next: "take a new backup into another repository now, then check this repository's storage; its undamaged backups can still be restored",
  },
];

/** Lines to ignore: the repository's location, which the error reports anyway and progress counters. */
const NOISE = /^Is there a repository|^(?:s3|sftp):\S+$|^\[\d+:\d+\]/;

const RETRIED = / returned error, retrying after \S+(?=: )/;

/** From 0.18 on, restic reports a fatal error as JSON. Its other JSON lines report progress. */
function messageIn(line: string): string {
  const { message_type: type, message } = (parseJsonOrNull(line) ?? {}) as Readonly<Record<string, unknown>>;
  return type === "exit_error" && typeof message === "string" ? message : "";
}

/** Returns the line that gives the reason, or else the last line. */
function reasonIn(output: string, known: KnownFailure | undefined): string {
  const lines = output
    .split("\n")
    .flatMap((line) => (line.startsWith("{") ? messageIn(line).split("\n") : [line]))
    .map((line) => line.trim())
    .filter((line) => line !== "" && !NOISE.test(line));
  const final = lines.filter((line) => !RETRIED.test(line));
  const reasonLine = [...final, ...lines].find(
    (line) => known?.pattern.test(line) === true && !line.startsWith("Fatal: repository contains"),
  );
  return (reasonLine ?? final.at(-1) ?? "")
    .replace(RETRIED, "")
    .replace(/^.*(?:restic|nice) exited with (?:code )?\S+: (?:Fatal: )?|^.*?Fatal: /, "")
    .slice(0, 300);
}

const UNDELETE_ADVICE =
  ". If files were deleted from a versioned bucket, 'outlast restore --with-deleted' can still read them";

export function repositoryFailure(output: string, where: string): Failure {
  const known = KNOWN_FAILURES.find(({ pattern }) => pattern.test(output));
  const reason = reasonIn(output, known);
  const canUndelete =
    where.startsWith("s3:") && ["REPOSITORY_MISSING", "REPOSITORY_DAMAGED"].includes(known?.code ?? "");
  return {
    code: known?.code ?? "REPOSITORY_FAILED",
    definite: false,
    what: `${known?.what ?? "restic failed"}${reason === "" ? "" : ` (${reason})`}`,
    where,
    next: `${known?.next ?? "see restic's message for the cause; existing backups are not affected"}${canUndelete ? UNDELETE_ADVICE : ""}`,
  };
}

/** Whether a restore has failed only to set owners or extended attributes, as root does on NFS and in a user namespace. */
export function hasOnlyMetadataErrors(output: string): boolean {
  const [, count] = /^Fatal: There were (\d+) errors$/m.exec(output) ?? [];
  return (
    output.match(/^ignoring error for \S+: (?:\w+: )?(?:lchown|xattr\.\w+) /gm)?.length === Number(count)
  );
}
