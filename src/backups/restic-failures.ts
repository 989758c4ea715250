// What restic says when a repository will not do, in words of ours. Pure.
import type { Failure } from "../domain/outcome.ts";

interface Known {
  /** Of one line. */
  readonly says: RegExp;
  readonly code: string;
  readonly what: string;
  readonly next: string;
}

const KNOWN: readonly Known[] = [
  {
    says: /error loading snapshot/i,
    code: "BACKUP_RECORD_UNREADABLE",
    what: "a snapshot cannot be read",
    next: "run 'outlast backup verify', which names the file and what to do",
  },
  {
    says: /wrong password or no key found/i,
    code: "REPOSITORY_PASSWORD_WRONG",
    what: "its password is another one",
    next: "name the file with the password that it was made with: without it nobody reads a backup",
  },
  {
    says: /no space left on device|disk quota exceeded|QuotaExceeded|StorageFull|XMinioStorageFull/i,
    code: "REPOSITORY_FULL",
    what: "it has no room left",
    next: "make some room there first, as cleaning up needs a little too; then keep fewer backups. Nothing that was there is harmed",
  },
  {
    says: /already locked/i,
    code: "REPOSITORY_LOCKED",
    what: "somebody else cleans it up, or died while doing so",
    next: "try again in half an hour; if nobody is at work there, 'restic unlock' takes away what was left behind",
  },
  {
    says: /host key verification failed|no .* host key is known/i,
    code: "REPOSITORY_UNREACHABLE",
    what: "the host shows a key that is not known here",
    next: "connect once as the user that Outlast runs as, and compare the key: 'ssh USER@HOST'",
  },
  {
    says: /access denied|permission denied|AccessDenied|InvalidAccessKeyId|access key id|request signature|403 Forbidden/i,
    code: "REPOSITORY_FORBIDDEN",
    what: "it does not let this user in",
    next: "give the user that Outlast runs as the right to read and write there",
  },
  {
    says: /connection refused|connection reset|no such host|no route to host|i\/o timeout|connection timed out|TLS handshake|unable to start the sftp session|network is unreachable|Connection closed|could not resolve/i,
    code: "REPOSITORY_UNREACHABLE",
    what: "it can't be reached",
    next: "look at the connection and at the server that keeps it; the next backup goes on by itself",
  },
  {
    says: /NoSuchBucket|bucket does not exist/i,
    code: "REPOSITORY_MISSING",
    what: "there is no such bucket",
    next: "is its name right? A new one is made with the tools of your S3, best with object lock (docs/backup.md)",
  },
  {
    says: /Is there a repository at the following location|config file does not exist|unable to open config/i,
    code: "REPOSITORY_MISSING",
    what: "there is no repository",
    next: "is its disk mounted, and is the place right? A new one is made with 'outlast backup init'",
  },
  {
    says: /repository contains errors|does not match|invalid data returned|ciphertext verification failed|pack .* (?:is damaged|not found)|unexpected EOF|blob not found|not found in (?:the )?index/i,
    code: "REPOSITORY_DAMAGED",
    what: "what it gives back is not what was put there",
    next: "take a new backup into another repository now, then look at the disk that this one is on; what is whole in it can still be restored",
  },
];

/** Where it was looked for, which is told anyway; what it tries again, and its own counters. */
const NOISE = /^Is there a repository|^(?:s3|sftp):\S+$|retrying after|^\[\d+:\d+\]/;

/** From 0.18 on restic says as JSON why it ends; its other JSON is progress. */
function messageIn(line: string): string {
  try {
    const { message_type: type, message } = JSON.parse(line) as Readonly<Record<string, unknown>>;
    return type === "exit_error" && typeof message === "string" ? message : "";
  } catch {
    return ""; // cut off
  }
}

/** The line that says why; else the last one. */
function reasonIn(words: string, known: Known | undefined): string {
  const lines = words
    .split("\n")
    .map((line) => (line.startsWith("{") ? messageIn(line) : line).trim())
    .filter((line) => line !== "" && !NOISE.test(line));
  const telling = lines.find(
    (line) => known?.says.test(line) === true && !line.startsWith("Fatal: repository contains"),
  );
  return (telling ?? lines.at(-1) ?? "")
    .replace(/^.*restic ended with \S+: (?:Fatal: )?|^.*?Fatal: /, "")
    .slice(0, 300);
}

const BEFORE =
  ". Where somebody has deleted it, a bucket with versions still has it: 'outlast restore --with-deleted'";

export function repositoryFailure(words: string, where: string): Failure {
  const known = KNOWN.find(({ says }) => says.test(words));
  const said = reasonIn(words, known);
  const canGoBack =
    where.startsWith("s3:") && ["REPOSITORY_MISSING", "REPOSITORY_DAMAGED"].includes(known?.code ?? "");
  return {
    code: known?.code ?? "REPOSITORY_FAILED",
    definite: false,
    what: `${known?.what ?? "restic could not do it"}${said === "" ? "" : ` (${said})`}`,
    where,
    next: `${known?.next ?? "look at what restic says; what is in the repository already stays"}${canGoBack ? BEFORE : ""}`,
  };
}
