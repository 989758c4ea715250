import assert from "node:assert/strict";
import { mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { isRealRoot } from "../../../../platform/linux/real-root.ts";
import { runCommandOk } from "../../../../platform/runtime/process.ts";

test("under root, the server runs as mysql if that user can run it; otherwise as the caller", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-delivery-"));
  t.after(() => rm(directory, { recursive: true }));
  const passwd = join(directory, "passwd");
  await writeFile(passwd, "root:x:0:0::/:/bin/sh\nmysql:x:4242:4242::/:/bin/false\n");
  const withMysqlUser = [
    "unshare",
    "--mount",
    "sh",
    "-c",
    'mount --bind "$0" /etc/passwd && exec "$@"',
    passwd,
  ];
  async function startCommand(mariadbd: string): Promise<string> {
    const script = `import { planMariadbDelivery } from ${JSON.stringify(import.meta.resolve("./delivery.ts"))};
      const location = ${JSON.stringify({ dataDirectory: directory, programs: { mariadbd } })};
      console.log(await (await planMariadbDelivery(location, AbortSignal.timeout(60_000))).finish());`;
    const argv = [process.execPath, "--input-type=module", "-e", script];
    return (await runCommandOk([...(isRealRoot() ? withMysqlUser : []), ...argv])).stdout.trim();
  }
  assert.match(await startCommand("/nonexistent/mariadbd"), /--port=3[34]\d\d(?: --user=root)?$/);
  assert.equal((await startCommand("/bin/sh")).endsWith("--user=mysql"), isRealRoot());
  assert.equal((await stat(directory)).uid, isRealRoot() ? 4242 : process.getuid?.());
});
