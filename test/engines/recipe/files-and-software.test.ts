// Loads recipes from disk, writes a member's files, and provisions software with stand-ins for Java and Maven.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { orThrow, type OutlastError } from "../../../src/core/outcome.ts";
import { sampleScope } from "../../../src/engines/recipe/format/dry-run.ts";
import { builtInRecipeNames, loadRecipe } from "../../../src/engines/recipe/load.ts";
import { isNewData, markInitialized, writeMemberFiles } from "../../../src/engines/recipe/member-files.ts";
import { provisionRecipe } from "../../../src/engines/recipe/provision.ts";
import { renderMember } from "../../../src/engines/recipe/render.ts";
import { sampleRecipe, sampleText } from "./sample-recipe.ts";

function scratch(context: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "outlast-recipe-"));
  context.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

function writeScript(file: string, body: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `#!/bin/sh\n${body}\n`, { mode: 0o755 });
}

/** Provisions on a machine that has only the programs in `directory/bin` and `directory/jvm`. */
const provision = (directory: string, keys: object) =>
  provisionRecipe(sampleRecipe(keys, join(directory, "sample.yaml")), {
    cacheDirectory: join(directory, "cache"),
    searchPath: [join(directory, "bin")],
    javaDirectory: join(directory, "jvm"),
    signal: AbortSignal.timeout(60_000),
    progress: () => undefined,
  });

async function failureOf(directory: string, keys: object): Promise<string> {
  const outcome = await provision(directory, keys);
  assert.ok(outcome.kind !== "done");
  const { code, what, where, next } = outcome.failure;
  return `${code} ${where.replace(`${directory}/`, "")} ${what}; ${next}`;
}

test("every built-in recipe is valid, is named after its file, and is shipped", async () => {
  const names = await builtInRecipeNames();
  assert.ok(names.includes("mongodb"));
  for (const name of names) assert.equal((await loadRecipe(name)).name, name);
  assert.ok(
    (JSON.parse(readFileSync("package.json", "utf8")) as { files: string[] }).files.includes("recipes"),
  );
});

test("a recipe is loaded relative to the plan, also as Windows saves it", async (context) => {
  const directory = scratch(context);
  const text = sampleText({ files: [{ path: "a", content: "one\ntwo\n" }] });
  writeFileSync(join(directory, "own.yaml"), `\uFEFF${text.replaceAll("\n", "\r\n")}`);
  assert.equal((await loadRecipe("own.yaml", directory)).files[0]?.content, "one\ntwo\n");
});

test("a wrong name or path, and an invalid or huge file, are usage errors", async (context) => {
  const directory = scratch(context);
  writeFileSync(join(directory, "bad.yaml"), sampleText({ memroy: 1 }));
  writeFileSync(join(directory, "huge.yaml"), "#".repeat(300_000));
  for (const [reference, message] of [
    ["mongdb", /RECIPE_NOT_FOUND .* did you mean "mongodb"/],
    ["./absent.yaml", /RECIPE_NOT_FOUND .* does not exist/],
    [directory, /RECIPE_NOT_FOUND .* not a regular file/],
    ["bad.yaml", /RECIPE_INVALID .*\n.*bad.yaml:13:1 memroy: unknown key, did you mean "memory"/],
    ["huge.yaml", /RECIPE_INVALID .* at most 262144 bytes/],
  ] as const)
    await assert.rejects(loadRecipe(reference, directory), { message, exitCode: 2 });
});

test("a restart rewrites files with their modes, except those that the product changes", async (context) => {
  const dataDirectory = join(scratch(context), "data");
  const write = (keys: object) => {
    const scope = {
      ...sampleScope(sampleRecipe(keys), "default"),
      dataDirectory,
      tmpDirectory: dataDirectory,
    };
    return writeMemberFiles(renderMember(scope, { newCluster: true, newData: true }));
  };
  const keys = (content: string) => ({
    directories: [{ path: "shared", mode: "0777" }],
    files: [
      { path: "a/cookie", content, mode: "0400" },
      { path: "sentinel.conf", content, once: true },
    ],
  });
  await write(keys("old"));
  assert.equal(await isNewData(dataDirectory), true);
  await markInitialized(dataDirectory);
  assert.equal(await isNewData(dataDirectory), false);
  await write(keys("new"));
  const [cookie, sentinel, shared] = ["a/cookie", "sentinel.conf", "shared"].map((path) =>
    join(dataDirectory, path),
  );
  assert.deepEqual(
    [cookie, sentinel].map((path = "") => readFileSync(path, "utf8")),
    ["new", "old"],
  );
  assert.deepEqual(
    [cookie, shared].map((path = "") => statSync(path).mode & 0o777),
    [0o400, 0o777],
  );
  await assert.rejects(
    write({ files: [{ path: "shared", content: "" }] }),
    ({ failure }: OutlastError) =>
      failure.code === "RECIPE_FILE_NOT_WRITTEN" && failure.where.endsWith(":14"),
  );
});

test("a missing program is reported with its line, and one beside the recipe is found", async (context) => {
  const directory = scratch(context);
  assert.match(await failureOf(directory, {}), /^RECIPE_PROGRAM_MISSING sample.yaml:4 "server" is neither/);
  writeScript(join(directory, "build/server"), "");
  const software = { path: ["<<recipe>>/build"] };
  assert.equal(
    orThrow(await provision(directory, { software })).env["PATH"],
    `${directory}/build:${directory}/bin`,
  );
  const ready = [{ command: ["<<recipe>>/build"] }];
  assert.match(
    await failureOf(directory, { software, ready }),
    /sample.yaml:8 .*build is not an executable file/,
  );
});

test("without micromamba, programs on PATH are used unless the recipe needs the prefix", async (context) => {
  const directory = scratch(context);
  const software = { conda: ["server==1.0"] };
  assert.match(
    await failureOf(directory, { software }),
    /^TOOLS_MISSING sample.yaml:14 .*install micromamba/,
  );
  writeScript(join(directory, "bin/server"), "");
  assert.equal(orThrow(await provision(directory, { software })).source, "PATH");
  assert.match(await failureOf(directory, { software, env: { A: "<<conda>>/share" } }), /^TOOLS_MISSING/);
});

test("Java is chosen by version and compiler, and JAR files are downloaded once", async (context) => {
  const directory = scratch(context);
  for (const [path, version] of [
    ["bin", "1.8.0_402"],
    ["jvm/a/bin", "17.0.9"],
    ["jvm/b/bin", "21"],
  ] as const)
    writeScript(join(directory, path, "java"), `echo 'openjdk version "${version}"' >&2`);
  const keys = (java: unknown, maven?: string[]) => ({
    software: { java, maven },
    processes: [{ name: "server", command: ["java"] }],
  });
  assert.equal(orThrow(await provision(directory, keys(8))).source, "Java 8");
  assert.equal(orThrow(await provision(directory, keys("18"))).env["JAVA_HOME"], join(directory, "jvm/b"));
  assert.match(
    await failureOf(directory, keys({ min: 9, max: 11 })),
    /^JAVA_MISSING sample.yaml:14 .*Java 9 to 11/,
  );
  assert.match(
    await failureOf(directory, keys({ min: 17, compiler: true })),
    /a JDK.*openjdk-17-jdk-headless/,
  );

  const withJars = keys(17, ["org.example:server:1.0"]);
  assert.match(await failureOf(directory, withJars), /^MAVEN_MISSING sample.yaml:15 /);
  const maven = join(directory, "bin/mvn");
  writeScript(maven, "echo '[ERROR] Could not resolve dependencies'; exit 1");
  assert.match(
    await failureOf(directory, withJars),
    /^ENGINE_NOT_AVAILABLE sample.yaml:15 .*Could not resolve/,
  );
  writeScript(maven, 'for last; do :; done; mkdir "${last#*=}" && : > "${last#*=}/server-1.0.jar"');
  const { locations } = orThrow(await provision(directory, withJars));
  assert.deepEqual(readdirSync(locations["jars"] ?? ""), ["server-1.0.jar"]);
  rmSync(maven);
  assert.deepEqual(orThrow(await provision(directory, withJars)).locations, locations);
});
