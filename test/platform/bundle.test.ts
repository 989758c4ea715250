// The bundle must keep `using` declarations as they are (scripts/bundle.ts).
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { test } from "node:test";

/** Follows the imports, because the directory also keeps the chunks of earlier builds. */
async function bundledSources(entry: string): Promise<string[]> {
  const paths = new Set([entry]);
  const sources: string[] = [];
  for (const path of paths) {
    const source = await readFile(path, "utf8");
    sources.push(source);
    for (const [, name = ""] of source.replaceAll("\\\n", "").matchAll(/"(\.\/[\w.-]+-[A-Z0-9]{8}\.js)"/g))
      paths.add(join(dirname(path), name));
  }
  return sources;
}

test("the bundle disposes of resources natively, as the sources do", async () => {
  const sources = await bundledSources("dist/cli/main.js");
  assert.equal(sources.filter((source) => source.includes("__callDispose")).length, 0);
  assert.ok(sources.some((source) => /await\s+using\s+\w+\s*=/.test(source)));
});
