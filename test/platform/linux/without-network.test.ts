import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempDisposable, symlink } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { withoutNetwork } from "../../../src/platform/linux/without-network.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";

const CLIENT = `require("node:net").connect(JSON.parse(process.argv[1]))
  .on("connect", () => console.log("connected")).on("error", ({ code }) => console.log(code))`;

test("where namespaces are forbidden, a program still reaches Unix sockets, but no TCP port", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "outlast-test-"));
  await symlink("/bin/false", join(directory.path, "unshare"));
  async function connectTo(listen: object): Promise<string> {
    await using server = createServer((socket) => socket.end());
    await once(server.listen(listen), "listening");
    const address = server.address();
    const target = JSON.stringify(typeof address === "string" ? listen : { ...listen, port: address?.port });
    const argv = withoutNetwork([process.execPath, "-e", CLIENT, target]);
    return (await runCommandOk(["env", `PATH=${directory.path}:/usr/bin:/bin`, ...argv])).stdout.trim();
  }
  assert.equal(await connectTo({ path: join(directory.path, "socket") }), "connected");
  assert.equal(await connectTo({ host: "127.0.0.1", port: 0 }), "EAFNOSUPPORT");
});
