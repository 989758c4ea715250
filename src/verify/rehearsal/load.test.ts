import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { loadRehearsal } from "./load.ts";

const directory = await mkdtemp(join(tmpdir(), "outlast-rehearsal-file-"));
after(() => rm(directory, { recursive: true }));

async function load(...lines: string[]) {
  const file = join(directory, "rehearsal.yaml");
  const head = "apiVersion: outlast.dev/v1alpha1\nkind: Rehearsal\nmetadata: { name: shop }\nspec:\n";
  await writeFile(file, head + lines.map((line) => `  ${line}\n`).join(""));
  return await loadRehearsal(file);
}
const DATABASE = "databases: [{ name: shop, from: shop.dump }]";

test("paths are relative to the file, numbers keep their spelling, and a service's variables win", async () => {
  await writeFile(join(directory, "app.env"), "A=fi#le # comment\nB=file\n");
  const { sources, services } = await load(
    "databases: [{ name: shop, from: shop.dump, dump: { version: 10.10 } }]",
    "environmentFile: app.env",
    "services: [{ name: web, command: [run, 0400], once: true, after: [shop], environment: { B: 3.10 } }]",
  );
  assert.deepEqual(sources[0]?.repository.storage, { kind: "folder", path: join(directory, "shop.dump") });
  assert.equal(sources[0]?.dump.version, "10.10");
  assert.deepEqual(services[0]?.command, {
    argv: ["run", "0400"],
    directory: "/",
    env: { A: "fi#le", B: "3.10" },
  });
});

const once = (name: string, dependency: string) =>
  `{ name: ${name}, command: x, once: true, after: [${dependency}] }`;

for (const [line, error] of [
  [
    `services: [${once("a", "b")}, ${once("b", "a")}, ${once("c", "a")}]`,
    /:6:13 spec\.services: .* cycle: a, b$/,
  ],
  [`services: [${once("web", "shoq")}]`, /no service "shoq".*shop/],
  [`services: [${once("shop", "")}]`, /"shop" is already in use/],
  ["services: [{ name: web, command: x }]", /needs 'ready'/],
  ["checks: [{ name: a }]", /exactly one of/],
  ["checks: [{ name: a, command: x, contains: y }]", /contains: this key applies only to a check with http/],
  ["checks: [{ name: a, sql: 'shop: select 1', server: other }]", /must name an entry of databases: shop/],
  ["checks: [{ name: a, sql: select 1 }]", /expected a query such as/],
  ["paths: [/etc]", /its own version of this directory/],
  ["paths: [/proc/self/..]", /its own version of this directory/],
  ["emptyDirectories: [/srv/a, /srv/a/b]", /cannot be inside another one, \/srv\/a/],
  ["paths: [absent]", /ENOENT/],
  ["environmentFile: absent", /environmentFile: ENOENT/],
  ["objective: {}", /unknown key.*objectives/],
] as const)
  test(`refused: ${line}`, () => assert.rejects(load(DATABASE, line), error));
