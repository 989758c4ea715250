// S3 and SFTP servers for repositories, and the ways in which they fail.
import { cp, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { RepositoryLocation } from "../../../src/core/backup.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { type FaultyLink, startFaultyLink } from "./faulty-link.ts";
import { MINIO_KEYS, startMinio } from "./minio-server.ts";
import { createQuickRepository } from "./quick-repository.ts";
import { SFTP_PORT, startSftpServer } from "./sftp-server.ts";
import { mountSmallDisk } from "./small-disk.ts";

const HOST = "127.0.0.1";
const S3_PORT = 9000;

export interface StorageFault {
  /** Matches the error of an operation that starts during the fault. */
  readonly error: RegExp;
  readonly allowsReads?: true;
  readonly apply?: () => Promise<unknown>;
  readonly heal?: () => Promise<unknown>;
  /** What becomes of a held link after `apply`. */
  readonly onLink: (link: FaultyLink) => void;
}

export type FaultyStorage = Awaited<ReturnType<typeof startFaultyStorage>>;

/** Sets this process's environment so that restic can log in. */
export async function startFaultyStorage(kind: "s3" | "sftp", signal: AbortSignal) {
  await using started = new AsyncDisposableStack();
  const root = started.adopt(await mkdtemp(join(tmpdir(), "outlast-storage-")), removeTree);
  const passwordFile = join(root, "password");
  await writeFile(passwordFile, "a password\n", { mode: 0o600 });
  const disk = started.use(await mountSmallDisk(400));
  const server = started.use(await (kind === "s3" ? startS3 : startSftp)(disk.path, signal));
  const faults: Record<string, StorageFault> = {
    stopped: { error: /REPOSITORY_UNREACHABLE/, onLink: (link) => link.stop() },
    stalled: { error: /REPOSITORY_UNREACHABLE/, onLink: (link) => link.hold() },
    full: {
      error: /REPOSITORY_FULL|its storage may be full/,
      allowsReads: true,
      apply: disk.keepFull,
      heal: disk.free,
      onLink: (link) => link.release(),
    },
    ...server.faults,
  };
  const held = started.move();
  return {
    faults,
    /** Creates a repository behind a link of its own, and a local directory for the caller. */
    async createRepository() {
      const directory = await mkdtemp(join(root, "client-"));
      const [empty, name] = [join(directory, "empty"), basename(directory)];
      await createQuickRepository(empty, passwordFile);
      const link = held.use(await startFaultyLink(HOST, server.port));
      async function truncate(file: string): Promise<void> {
        await writeFile(join(empty, file), "");
        await server.upload(empty, name, link.port);
      }
      return {
        directory,
        link,
        truncate,
        spec: { storage: await server.upload(empty, name, link.port), passwordFile },
      };
    },
    [Symbol.asyncDispose]: () => held.disposeAsync(),
  };
}

interface StorageServer extends AsyncDisposable {
  readonly port: number;
  readonly faults: Record<string, StorageFault>;
  upload(directory: string, name: string, linkPort: number): Promise<RepositoryLocation>;
}

/** Credentials and host keys are not checked in the middle of a transfer. */
function reconnect(link: FaultyLink): void {
  link.disconnect();
  link.release();
}

async function startS3(disk: string, signal: AbortSignal): Promise<StorageServer> {
  const minio = await startMinio(`${HOST}:${S3_PORT}`, disk, signal);
  Object.assign(process.env, MINIO_KEYS);
  const user = (verb: string) => () => minio.mc("admin", "user", verb, "m", MINIO_KEYS.AWS_ACCESS_KEY_ID);
  return {
    ...minio,
    port: S3_PORT,
    faults: {
      revoked: {
        error: /REPOSITORY_FORBIDDEN/,
        apply: user("disable"),
        heal: user("enable"),
        onLink: reconnect,
      },
    },
    async upload(directory, name, linkPort) {
      await minio.mc("cp", "--recursive", `${directory}/`, `m/backups/${name}/`);
      return { kind: "s3", address: `http://${HOST}:${linkPort}/backups/${name}`, credentialsFile: null };
    },
  };
}

async function startSftp(disk: string, signal: AbortSignal): Promise<StorageServer> {
  const sftp = await startSftpServer(HOST, signal);
  process.env["PATH"] = sftp.path;
  const swapped = (key: "own" | "host", error: RegExp): StorageFault => {
    const swap = () => sftp.swapKey(key);
    return { error, apply: swap, heal: swap, onLink: reconnect };
  };
  return {
    ...sftp,
    port: SFTP_PORT,
    faults: {
      revoked: swapped("own", /REPOSITORY_FORBIDDEN/),
      "host key changed": swapped("host", /REPOSITORY_UNREACHABLE SSH host key/),
    },
    async upload(directory, name, linkPort) {
      await cp(directory, join(disk, name), { recursive: true });
      return { kind: "sftp", address: sftp.url(join(disk, name), linkPort).replace("sftp:", "") };
    },
  };
}
