// Starts MinIO outside us-east-1, with the bucket "backups" and a user who has exactly the policy that the backup guide prints.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  CONDA_FORGE,
  CONDA_PREFIX,
  condaForgeProblem,
  installCondaPackages,
} from "../../../src/platform/provisioning/conda-forge.ts";
import { requireFromSources, type StagedInstall } from "../../../src/platform/provisioning/sources.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { fileSize } from "../../../src/platform/runtime/files/files.ts";
import { runCommand, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { progress } from "../../support/provisioning.ts";
import { until } from "../../support/until.ts";
import { guidePolicy } from "./locked-bucket.ts";

export const MINIO_KEYS = { AWS_ACCESS_KEY_ID: "backup", AWS_SECRET_ACCESS_KEY: "backup-secret" };

/** Returns the directory of `minio` and `mc`. */
export async function provideMinio(signal: AbortSignal): Promise<string> {
  const directory = join(defaultCacheDirectory(), "tools", "minio");
  const install = async (staging: StagedInstall) => {
    await installCondaPackages({ specs: ["minio-server", "minio-client"], withDependencies: false }, staging);
    return "any";
  };
  const sources = [{ name: CONDA_FORGE, directory, skipReason: () => condaForgeProblem(), install }];
  await requireFromSources("MinIO", sources, { signal, progress }, "install micromamba");
  return join(directory, CONDA_PREFIX, "bin");
}

/** Keeps its files in `root`, and uses TLS if `root/certs` has a certificate. `mc` knows the server as "m". Both run under `wrapper`, which may enter a network namespace. */
export async function startMinio(
  address: string,
  root: string,
  signal: AbortSignal,
  wrapper: readonly string[] = [],
) {
  const bin = await provideMinio(signal);
  await using started = new AsyncDisposableStack();
  const options = ["--quiet", "--certs-dir", join(root, "certs"), "--address", address];
  const server = started.use(
    await startProcess([...wrapper, join(bin, "minio"), "server", ...options, join(root, "objects")], {
      env: {
        MINIO_ROOT_USER: "admin",
        MINIO_ROOT_PASSWORD: "admin-secret",
        MINIO_SITE_REGION: "eu-west-1",
        MINIO_BROWSER: "off",
        MINIO_UPDATE: "off",
        // By default, MinIO empties its trash every five minutes, which frees space on a disk that a test has filled.
        MINIO_API_DELETE_CLEANUP_INTERVAL: "24h",
      },
      stdio: ["ignore", "ignore", "ignore"],
    }),
  );
  const scheme = (await fileSize(join(root, "certs", "public.crt"))) === null ? "http" : "https";
  const admin = {
    signal,
    env: {
      MC_CONFIG_DIR: join(root, "mc"),
      MC_HOST_m: `${scheme}://admin:admin-secret@${address}`,
      MC_INSECURE: "true",
    },
  };
  const mc = (...args: string[]) => runCommandOk([...wrapper, join(bin, "mc"), ...args], admin);
  await until(
    "MinIO answers",
    120_000,
    async () => (await runCommand([...wrapper, join(bin, "mc"), "ls", "m"], admin)).code === 0,
  );
  await mc("mb", "--with-lock", "--region", "eu-west-1", "m/backups");
  await writeFile(join(root, "policy.json"), guidePolicy());
  await mc("admin", "policy", "create", "m", "guide", join(root, "policy.json"));
  await mc("admin", "user", "add", "m", MINIO_KEYS.AWS_ACCESS_KEY_ID, MINIO_KEYS.AWS_SECRET_ACCESS_KEY);
  await mc("admin", "policy", "attach", "m", "guide", "--user", MINIO_KEYS.AWS_ACCESS_KEY_ID);
  started.move();
  return { mc, [Symbol.asyncDispose]: () => server.stop() };
}
