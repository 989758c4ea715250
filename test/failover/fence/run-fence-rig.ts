// Runs fence-rig.ts in temporary namespaces that are destroyed when it exits.
import { fileURLToPath } from "node:url";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import { type DebianRoot, runInDebianRoot } from "../../support/debian-root.ts";
import { privateNamespaces } from "../../support/private-namespaces.ts";
import type { FenceDrillResult } from "./stage.ts";

const RIG = fileURLToPath(new URL("fence-rig.ts", import.meta.url));

export type FenceDrillResults = Readonly<Record<string, FenceDrillResult>>;

export interface FenceRun {
  /** "kept" tests the intact fence, and "firewalls" does so beside host firewalls. "planted" runs a drill for each planted defect. */
  readonly kind: "kept" | "firewalls" | "planted";
  /** If true, the rig runs in an unprivileged user namespace; otherwise as real root. */
  readonly userNamespace: boolean;
  /** A regular expression that selects drills by name. */
  readonly only?: string;
}

/** Leaves out the results of finished drills, so that a shortened log still shows the error. */
const withoutProgress = (stderr: string) => stderr.replace(/^.* \/ .*: \{"held":.*\n/gm, "").slice(-3_000);

export async function runFenceRig({ kind, userNamespace, only = "" }: FenceRun): Promise<FenceDrillResults> {
  const { env, unshare } = await privateNamespaces(userNamespace);
  const argv = [...unshare, process.execPath, RIG, "main", only, kind];
  const { code, stdout, stderr } = await runCommand(argv, { env, timeoutMs: 240_000 });
  if (code !== 0) throw new Error(`the rig failed: ${withoutProgress(stderr)}`);
  return JSON.parse(stdout) as FenceDrillResults;
}

/** Runs the rig as real root, with that release's tools. */
export async function runFenceRigOnDebian(
  root: DebianRoot,
  kind: FenceRun["kind"],
): Promise<FenceDrillResults> {
  const binds = { [process.cwd()]: process.cwd(), "/usr/local/bin/node": process.execPath };
  const argv = ["unshare", "--net", "node", RIG, "main", "", kind];
  const { code, stdout, stderr } = await runInDebianRoot(root, argv, { binds });
  if (code !== 0) throw new Error(`the rig failed on Debian ${root.release}: ${withoutProgress(stderr)}`);
  return JSON.parse(stdout) as FenceDrillResults;
}
