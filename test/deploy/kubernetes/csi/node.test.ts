// Calls the CSI node service over gRPC as a kubelet does, with a real exporter and its mount.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { create, type DescMethod, toBinary } from "@bufbuild/protobuf";
import { Client, credentials, status } from "@grpc/grpc-js";
import { openLocalSite } from "../../../../src/deploy/kubernetes/csi/local-site.ts";
import { nodeService } from "../../../../src/deploy/kubernetes/csi/services.ts";
import { isRealRoot } from "../../../../src/platform/linux/real-root.ts";
import { Node } from "../../../../src/platform/protocols/csi/generated/specification/csi_pb.ts";
import { serveGrpc } from "../../../../src/platform/protocols/csi/grpc-server.ts";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import { makeDirectory, removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { startExporter } from "../../../../src/storage/volumes/claims/exporter.ts";
import { gatePath, siteFiles } from "../../../../src/storage/volumes/claims/site-directory.ts";

const skip = !isRealRoot() && "a bind mount needs root";
const GROUP = 1234;

async function startNode(stack: AsyncDisposableStack) {
  const root = stack.adopt(await mkdtemp(join(tmpdir(), "outlast-csi-")), removeTree);
  const [siteDirectory, dataDirectory] = [
    await makeDirectory(`${root}/site`),
    await makeDirectory(`${root}/volume`),
  ];
  const site = await openLocalSite(siteDirectory, systemClock);
  const findPod = (uid: string) => ({ unfenceableBy: uid === "on-host" ? "hostNetwork" : null });
  stack.use(
    await serveGrpc(`${root}/csi.sock`, [
      nodeService("node", new Map([["shop_orders", { ...site, findPod } as never]])),
    ]),
  );
  const client = stack.adopt(new Client(`unix://${root}/csi.sock`, credentials.createInsecure()), (each) =>
    each.close(),
  );
  const call = ({ name, input }: DescMethod, request: object) =>
    new Promise<string>((resolve) => {
      const encode = () => Buffer.from(toBinary(input, create(input, { ...request })));
      client.makeUnaryRequest(`/csi.v1.Node/${name}`, encode, String, request, (error) =>
        resolve(error === null ? "OK" : `${status[error.code]} ${error.details}`),
      );
    });
  return {
    root,
    site,
    siteDirectory,
    dataDirectory,
    promote: async (claims = ["data"]) =>
      stack.use(
        await startExporter({ siteDirectory, dataDirectory, claims, listenAddress: "127.0.0.1", port: 0 }, 1),
      ),
    publish: (uid: string, claim = "data", namespace = "shop") =>
      call(Node.method.nodePublishVolume, {
        volumeId: `shop_orders/${claim}`,
        targetPath: join(root, uid),
        volumeCapability: { accessType: { case: "mount", value: { volumeMountGroup: String(GROUP) } } },
        volumeContext: { "csi.storage.k8s.io/pod.namespace": namespace, "csi.storage.k8s.io/pod.uid": uid },
      }),
    unpublish: (uid: string) =>
      call(Node.method.nodeUnpublishVolume, { volumeId: "shop_orders/data", targetPath: join(root, uid) }),
  };
}

test("a claim is published only at the primary, to one pod of its namespace that can be fenced", {
  skip,
}, async () => {
  await using stack = new AsyncDisposableStack();
  const { publish, promote } = await startNode(stack);
  assert.match(await publish("first"), /^UNAVAILABLE .*not the plan's primary/);
  const exporter = await promote();
  assert.match(await publish("first", "data", "other"), /^PERMISSION_DENIED/);
  assert.match(await publish("first", ".."), /^NOT_FOUND/);
  assert.match(await publish("on-host"), /hostNetwork/);
  assert.deepEqual([await publish("first"), await publish("first")], ["OK", "OK"]);
  assert.match(await publish("second"), /another pod still uses/);
  await exporter[Symbol.asyncDispose]();
  await promote();
  assert.match(await publish("first"), /must be replaced/);
  assert.equal(await publish("second"), "OK");
});

test("a target is unusable until its gate opens, and unpublishing it keeps the data", { skip }, async () => {
  await using stack = new AsyncDisposableStack();
  const { root, site, siteDirectory, dataDirectory, publish, unpublish, promote } = await startNode(stack);
  await promote();
  await publish("first");
  await assert.rejects(mkdir(`${root}/first`), { code: "EEXIST" });
  assert.equal(existsSync(`${root}/first`), false);
  assert.deepEqual((await openLocalSite(siteDirectory, systemClock)).publications(), site.publications());
  const { gates, exports } = siteFiles(siteDirectory);
  await mkdir(gates);
  await symlink(join(exports, site.publications()[0]?.exportId ?? ""), gatePath(siteDirectory, "first"));
  await writeFile(`${root}/first/file`, "kept");
  assert.deepEqual([await unpublish("first"), await unpublish("first")], ["OK", "OK"]);
  assert.deepEqual([existsSync(`${root}/first`), site.publications()], [false, []]);
  assert.equal(await readFile(`${dataDirectory}/data/file`, "utf8"), "kept");
  assert.equal((await stat(`${dataDirectory}/data/file`)).gid, GROUP);
});

test("a renamed claim does not start empty", { skip }, async () => {
  await using stack = new AsyncDisposableStack();
  const { dataDirectory, publish, promote } = await startNode(stack);
  await makeDirectory(`${dataDirectory}/data/base`);
  await promote(["renamed"]);
  assert.match(await publish("first", "renamed"), /has no claim renamed/);
  assert.deepEqual(await readdir(dataDirectory), ["data"]);
});
