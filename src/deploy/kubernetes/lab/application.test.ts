import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { runCommandOk } from "../../../platform/runtime/process.ts";
import { loadLabApplication } from "./application.ts";

const pod = (image: string) => `---
# Source: empty
---
apiVersion: v1
kind: Pod
metadata: { name: cache, namespace: shop, annotations: { since: 2026-01-01 } }
spec: { containers: [{ image: "${image}" }], volumes: [{ secret: { defaultMode: 0440 } }] }
`;

test("an application is read as kubectl would, and needs an archive of each image", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-application-"));
  t.after(() => removeTree(directory));
  const [file, archive] = [`${directory}/app.yaml`, `${directory}/image.tgz`];
  await writeFile(`${directory}/manifest.json`, '[{"RepoTags":["docker.io/library/redis:latest"]}]');
  await runCommandOk(["tar", "-C", directory, "-czf", archive, "manifest.json"]);
  async function load(text: string | Buffer, image = archive) {
    await writeFile(file, text);
    return await loadLabApplication({ workload: { program: { claims: ["data"] } } } as never, {
      manifests: [file],
      image: [image],
    });
  }
  for (const text of [
    pod("redis"),
    pod("redis").replaceAll("\n", "\r").replace(": ", ":\u00a0"),
    pod("redis@sha256:00").replaceAll("\n", "\r\n"),
    Buffer.from(`\ufeff${pod("redis")}`),
  ])
    assert.partialDeepStrictEqual((await load(text)).objects, [
      {
        metadata: { namespace: "default", annotations: { since: "2026-01-01" } },
        spec: {
          containers: [{ image: "redis", imagePullPolicy: "Never" }],
          volumes: [{ secret: { defaultMode: 0o440 } }],
        },
      },
    ]);
  await assert.rejects(load(pod("redis:8")), /use the image redis:8/);
  await assert.rejects(load(""), /needs the application/);
  await assert.rejects(load("replicas: 1"), /lacks apiVersion/);
  await assert.rejects(load("a: ["), /line 1/);
  await assert.rejects(load(pod("redis"), file), /cannot read/);
});
