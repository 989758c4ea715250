// Runs `kubectl outlast` against a real API server, as the user ada in the namespace shop.
import assert from "node:assert/strict";
import { symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { orThrow } from "../../../src/core/outcome.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import { provisionKubernetes } from "../../../src/verify/sites/kubernetes/provision.ts";
import type { RealApiServer } from "./real-api-server.ts";

/** Returns a function that runs one command line, and asserts its exit code and output. */
export async function installPlugin(cluster: RealApiServer, signal: AbortSignal) {
  const { bin } = orThrow(
    await provisionKubernetes({ cacheDirectory: defaultCacheDirectory(), signal, progress: () => undefined }),
  );
  symlinkSync(resolve("bin/outlast"), join(cluster.directory, "kubectl-outlast"));
  const KUBECONFIG = join(cluster.directory, "team.conf");
  const config = {
    clusters: [
      { name: "own", cluster: { server: cluster.server, "certificate-authority": cluster.authorityFile } },
    ],
    users: [{ name: "ada", user: { token: cluster.token, as: "ada" } }],
    contexts: [{ name: "own", context: { cluster: "own", user: "ada", namespace: "shop" } }],
    "current-context": "own",
  };
  writeFileSync(KUBECONFIG, JSON.stringify(config));
  const env = {
    KUBECONFIG,
    KUBECACHEDIR: join(cluster.directory, "cache"),
    PATH: `${cluster.directory}:${bin}:${process.env["PATH"]}`,
  };
  return async function plugin(line: string, code: number, output: RegExp): Promise<void> {
    const result = await runCommand([join(bin, "kubectl"), "outlast", ...line.split(" ")], { env });
    assert.match(result.stdout + result.stderr, output);
    assert.equal(result.code, code, line);
  };
}
