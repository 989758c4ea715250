// Gives a test the administrator's kubectl in each cluster of a running lab.
import assert from "node:assert/strict";
import { cp, mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { listDirectory } from "../../../src/platform/runtime/files/files.ts";
import { runCommand } from "../../../src/platform/runtime/process.ts";
import { LAB_OUTPUT_DIRECTORY } from "../../../src/verify/lab/disks/disks.ts";
import type { LabSupervisorClient } from "../../../src/verify/lab/supervisor-client.ts";
import { LAB_LOGS_DIRECTORY } from "../../../src/verify/lab/supervisor/supervisor.ts";
import type { LabTopology } from "../../../src/verify/lab/topology.ts";
import { commandOnLabHost } from "../../../src/verify/sessions/running-lab.ts";
import { labClustersOf, nodeDisksOf } from "../../../src/verify/sites/kubernetes/cluster.ts";

/** If set, the tests of managed clusters save their labs' logs in this directory. */
export const KEPT_LOGS = process.env["OUTLAST_TEST_LOGS"];

const COMMAND_MS = 180_000;

export interface ClusterAccess {
  readonly lab: LabSupervisorClient;
  readonly topology: LabTopology;
  /** Returns the standard output without surrounding blanks. Fails the test unless the exit code is 0. */
  kubectl(site: string, ...args: readonly string[]): Promise<string>;
  apply(site: string, objects: readonly object[]): Promise<void>;
  /** Saves the lab's logs, the containers' logs, and descriptions of the objects of each cluster that responds. */
  describe(directory: string): Promise<void>;
}

export function clusterAccess(lab: LabSupervisorClient, topology: LabTopology): ClusterAccess {
  const run = async (site: string, args: readonly string[], input = "") =>
    await runCommand(await commandOnLabHost(lab, site, ["kubectl", ...args]), {
      timeoutMs: COMMAND_MS,
      input,
    });
  const runOk = async (site: string, args: readonly string[], input = "") => {
    const { code, stdout, stderr } = await run(site, args, input);
    assert.equal(code, 0, `${site}: kubectl ${args.join(" ")}: ${stderr}${stdout}`);
    return stdout.trim();
  };
  const copy = async (from: string, to: string) => {
    for (const name of await listDirectory(lab.pathOf(from)))
      await cp(join(lab.pathOf(from), name), join(to, name), { recursive: true });
  };
  return {
    lab,
    topology,
    kubectl: (site, ...args) => runOk(site, args),
    async apply(site, items) {
      const list = JSON.stringify({ apiVersion: "v1", kind: "List", items });
      await runOk(site, ["apply", "--server-side", "--filename=-"], list);
    },
    async describe(directory) {
      await mkdir(directory, { recursive: true });
      await copy(LAB_LOGS_DIRECTORY, directory);
      await copy(LAB_OUTPUT_DIRECTORY, directory);
      for (const cluster of labClustersOf(topology)) {
        const disks = nodeDisksOf(cluster);
        for (const node of await listDirectory(lab.pathOf(disks)))
          await copy(join(disks, node, "log/pods"), join(directory, node));
        const texts: string[] = [];
        for (const args of [
          ["get", "nodes,pods,services,endpointslices,pvc,events", "-o=wide"],
          ["describe", "pods"],
          ["get", "recoveryplans", "-o=yaml"],
          ["get", "applicationbackups,applicationrestorerequests", "-o=wide"],
        ])
          texts.push(
            await run(cluster.name, [...args, "--all-namespaces", "--request-timeout=5s"]).then(
              ({ stdout, stderr }) => stdout + stderr,
              String,
            ),
          );
        await writeFile(join(directory, `${cluster.name}-objects.txt`), texts.join("\n"));
      }
    },
  };
}
