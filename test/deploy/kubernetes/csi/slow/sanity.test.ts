// Runs the CSI project's conformance suite against the driver's services.
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { identityService, nodeService } from "../../../../../src/deploy/kubernetes/csi/services.ts";
import { serveGrpc } from "../../../../../src/platform/protocols/csi/grpc-server.ts";
import { removeTree } from "../../../../../src/platform/runtime/files/files.ts";
import { runCommand } from "../../../../../src/platform/runtime/process.ts";
import { provideCsiSanity } from "../tools.ts";

/** These call the controller service even if it is not advertised. ../node.test.ts covers the last. */
const NEEDS_CONTROLLER = "Controller Server|should remove target path";

test("csi-sanity passes for the capabilities that the driver advertises", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "outlast-csi-"));
  t.after(() => removeTree(root));
  using _server = await serveGrpc(`${root}/csi.sock`, [
    identityService("1.0.0"),
    nodeService("node", new Map()),
  ]);
  const { code, stdout } = await runCommand([
    await provideCsiSanity(),
    `--csi.endpoint=unix://${root}/csi.sock`,
    `--csi.mountdir=${root}/mount`,
    `--csi.stagingdir=${root}/staging`,
    `--ginkgo.skip=${NEEDS_CONTROLLER}`,
    "--ginkgo.no-color",
  ]);
  assert.equal(code, 0, stdout);
  assert.match(stdout, / 10 Passed/);
  t.diagnostic(/Ran .*/.exec(stdout)?.[0] ?? "");
});
