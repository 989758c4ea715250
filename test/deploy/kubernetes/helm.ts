// Runs Helm from conda-forge.
import assert from "node:assert/strict";
import { join } from "node:path";
import {
  CONDA_FORGE,
  CONDA_PREFIX,
  installCondaPackages,
} from "../../../src/platform/provisioning/conda-forge.ts";
import { requireFromSources, type SoftwareSource } from "../../../src/platform/provisioning/sources.ts";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import { progress } from "../../support/provisioning.ts";
import type { RealApiServer } from "./real-api-server.ts";

const directory = join(defaultCacheDirectory(), "helm");
const source: SoftwareSource = {
  name: CONDA_FORGE,
  directory,
  async install(staging) {
    await installCondaPackages({ specs: ["kubernetes-helm=4"], withDependencies: false }, staging);
    return "4";
  },
};
export const provisionHelm = () =>
  requireFromSources(
    "helm",
    [source],
    { signal: AbortSignal.timeout(600_000), progress },
    "install micromamba",
  );

export const RELEASE = ["outlast", "deploy/chart", "--namespace=outlast-system"];
export const helm = (...args: string[]) =>
  runCommand([join(directory, CONDA_PREFIX, "bin/helm"), ...args], {
    env: { KUBECONFIG: "/dev/null" },
    timeoutMs: 120_000,
  });
export async function helmOk(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await helm(...args);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

export const helmConnection = ({ server, token, authorityFile }: RealApiServer): string[] => [
  `--kube-apiserver=${server}`,
  `--kube-token=${token}`,
  `--kube-ca-file=${authorityFile}`,
];
