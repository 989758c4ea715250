// Bundles Outlast into dist/. The package ships this bundle, and a clone runs it as long as dist/ is newer than the
// sources (docs/adr/0006). dist/ also gets the build recipes of etcd and Kubernetes, and the licences and the SBOM of
// the bundled packages.
//
//   sh scripts/build [--prune]
//
// Files of earlier builds are kept for a day, because running processes may still load them. --prune deletes them at
// once, for packing. The current bundle stays usable throughout.
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { build } from "esbuild";
import { bundledPackages, licencesText, sbomText } from "./bundled-packages.ts";

/** Entry points by their names in the bundle. Code that starts a worker thread or helper process looks for it in its own directory. */
const ENTRIES = {
  main: "src/cli/main.ts",
  "check-keys-thread": "src/checkers/run/check-keys-thread.ts",
  "dns-worker-thread": "src/network/balancer/dns/dns-worker-thread.ts",
  "file-helper": "src/engines/files/target/file-helper.ts",
  "packing-thread": "src/storage/backup/repository/packing-thread.ts",
  "segment-thread": "src/engines/postgresql/backup/wal/segment-thread.ts",
};
/** Fastify loads these only for JSON schemas and `inject`. In the bundle, every service would keep their text in memory. */
const UNUSED_PACKAGES = [
  "@fastify/ajv-compiler",
  "@fastify/fast-json-stringify-compiler",
  "light-my-request",
];
/** CommonJS packages load Node's built-in modules with `require`, which an ES module lacks. */
const REQUIRE = `import { createRequire as outlastRequire } from "node:module"; const require = outlastRequire(import.meta.url);`;

/** Returns the paths of all files below `directory`, relative to it. */
const filesIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(directory, join(entry.parentPath, entry.name)));

const RETENTION_MS = process.argv.includes("--prune") ? 0 : 24 * 3_600_000;
const CLI = "dist/cli";
const startedAt = new Date();
const directory = mkdtempSync("node_modules/.dist-");
try {
  const { metafile } = await build({
    entryPoints: ENTRIES,
    outdir: directory,
    bundle: true,
    splitting: true,
    format: "esm",
    platform: "node",
    target: "node24",
    // esbuild's replacement for `using` keeps an error in a variable that outlives the block, so in a loop it throws that error again.
    supported: { using: true },
    // The package's main entry reads its WebAssembly from a file beside it, whereas this one embeds it.
    alias: { "@platformatic/wasm-utils": "@platformatic/wasm-utils/bundled" },
    external: UNUSED_PACKAGES,
    banner: { js: REQUIRE },
    // V8 keeps the text of every loaded module in memory. Names stay as they are, for stack traces.
    minifyWhitespace: true,
    lineLimit: 200,
    legalComments: "none",
    metafile: true,
    logLevel: "warning",
  });
  mkdirSync(CLI, { recursive: true });
  cpSync("src/engines/etcd/provision/recipes", join(directory, "recipes"), { recursive: true });
  cpSync("src/verify/sites/kubernetes/kube", join(directory, "kube"), { recursive: true });
  const packages = bundledPackages(metafile);
  writeFileSync("dist/licences.txt", licencesText(packages));
  writeFileSync("dist/sbom.cdx.json", sbomText(packages));
  // A running lab keeps using its old chunks: chunk names contain a content hash, and main.js is replaced last.
  const built = filesIn(directory).sort((a, b) => Number(a === "main.js") - Number(b === "main.js"));
  utimesSync(join(directory, "main.js"), startedAt, startedAt); // sources changed during the build count as newer
  for (const name of built) {
    mkdirSync(dirname(join(CLI, name)), { recursive: true });
    renameSync(join(directory, name), join(CLI, name));
  }
  for (const name of filesIn(CLI))
    if (!built.includes(name) && startedAt.getTime() - statSync(join(CLI, name)).mtimeMs > RETENTION_MS)
      rmSync(join(CLI, name));
} finally {
  rmSync(directory, { recursive: true, force: true });
}
