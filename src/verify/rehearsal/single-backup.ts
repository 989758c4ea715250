// Builds the rehearsal of one backup, which has no file and so no application.
import { resolve } from "node:path";
import type { RepositorySpec } from "../../core/backup.ts";
import { absoluteLocation } from "../../storage/backup/dumps/location.ts";
import type { RehearsalSpec } from "./spec.ts";

/** Repositories without a password file are opened with the join token in `directory`. */
export const withTokenDirectory = (spec: RehearsalSpec, directory: string): RehearsalSpec => ({
  ...spec,
  sources: spec.sources.map((source) => ({
    ...source,
    repository: { ...source.repository, tokenDirectory: resolve(directory) },
  })),
});

/** `passwordFile` is empty if none was given. With a null `workload`, the repository must have only one. */
export function rehearsalOfRepository(
  { storage, passwordFile }: RepositorySpec,
  workload: string | null,
): RehearsalSpec {
  const repository = {
    storage: absoluteLocation(storage, resolve),
    passwordFile: passwordFile === "" ? "" : resolve(passwordFile),
  };
  const name = workload !== null && /^[a-z][a-z0-9-]{0,31}$/.test(workload) ? workload : "backup";
  return {
    name,
    sources: [{ name, kind: null, repository, workload, path: null, hosts: [], port: null, dump: {} }],
    isTogether: false,
    paths: [],
    replaceablePaths: [],
    emptyDirectories: [],
    user: null,
    services: [],
    checks: [],
    verify: "full",
    objectives: { rtoMs: null, rpoMs: null },
  };
}
