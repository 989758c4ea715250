// Writes deploy/etcd-licence.txt: the licences of etcd and of the Go modules that are linked into it. It needs Go.
// Run it when the pinned version of etcd changes.
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommandOk } from "../src/platform/runtime/process.ts";
import { PACKAGE, ROOT } from "./packaging/package.ts";

const cwd = join(ROOT, "src/engines/etcd/provision/recipes", PACKAGE.etcdVersion);
const go = async (...args: string[]): Promise<string> =>
  (await runCommandOk(["go", ...args], { cwd, env: { GOWORK: "off" }, timeoutMs: 600_000 })).stdout.trim();

const listing = await go("list", "-deps", "-f", "{{with .Module}}{{.Path}}\t{{.Dir}}{{end}}", "tool");
const modules = [...new Set(listing.split("\n").filter(Boolean))].sort().map((line) => line.split("\t"));
modules.push(["the Go standard library", await go("env", "GOROOT")]);

const licences = modules.flatMap(([name = "", directory = ""]) => {
  const files = globSync(join(directory, "{LICENSE,LICENCE,License,COPYING,NOTICE}*")).sort();
  if (files.length === 0) throw new Error(`${name} has no licence file in ${directory}`);
  return files.map((file) => ({ name, text: readFileSync(file, "utf8").trim() }));
});
const sections = [...Map.groupBy(licences, ({ text }) => text)].map(
  ([text, users]) => `${users.map(({ name }) => name).join("\n")}\n\n${text}\n`,
);
const heading = `etcd ${PACKAGE.etcdVersion} is Copyright The etcd Authors, under the Apache License, Version 2.0.
The licences of its modules, and of the modules that are linked into etcd and etcdutl, follow.\n`;
writeFileSync(join(ROOT, "deploy/etcd-licence.txt"), [heading, ...sections].join(`\n${"-".repeat(80)}\n\n`));
