import assert from "node:assert/strict";
import { test } from "node:test";
import { classifyPaths, type HostEntry } from "./classify.ts";

const KINDS: Record<string, HostEntry["kind"]> = { "/": "directory", "*": "command" };

/** Each entry is "PATH MINUTES", with "/" after a directory and "*" after an executable. */
const classify = (root: string, replaceable: string[], entries: string[]) =>
  classifyPaths(
    entries.map((entry) => {
      const [name = "", minutes] = entry.split(" ");
      return {
        root,
        path: `${root}/${name.replace(/[*/]$/, "")}`,
        ctimeMs: Number(minutes) * 60_000,
        kind: KINDS[name.slice(-1)] ?? "file",
        isPackaged: false,
      };
    }),
    replaceable,
  );
const liveIn = (root: string, ...entries: string[]) =>
  classify(root, [root], entries).live.map(([path, files]) => [path, files.length]);

test("uploads are live data whether they are older or newer than the last deployment, and its assets are not", () => {
  const deployed = ["manage.py 100", "static/logo.png 100.9", "shop/views.py 5000", "static/new.png 5001"];
  assert.deepEqual(liveIn("/srv/shop", ...deployed), []);
  const uploads = ["media/files/alice/a.pdf 2000", "media/files/bob/b.pdf 9000", "db.sqlite3 9000"];
  assert.deepEqual(liveIn("/srv/shop", ...deployed, ...uploads), [
    ["/srv/shop/media/files", 2],
    ["/srv/shop/db.sqlite3", 1],
  ]);
});

test("an uploaded script is no deployment", () => {
  const uploads = ["media/docs/invoice.pdf 500", "media/docs/attachment.js 500"];
  assert.deepEqual(liveIn("/srv/shop", "manage.py 1", ...uploads), [["/srv/shop/media/docs", 2]]);
});

test("configuration, templates and logs may change at any time", () => {
  const edited = [
    ".env",
    ".env.local",
    "app.ini",
    "config.json",
    "web.log.2.gz",
    "web.pid",
    "templates/base.html",
    "README.md",
    "access_log",
    "tls/site.key",
  ];
  assert.deepEqual(liveIn("/opt/app", "server* 1", ...edited.map((name) => `${name} 500`)), []);
  assert.deepEqual(liveIn("/etc/app", "secret 500"), []);
});

test("a binary or a directory of packages marks a deployment", () => {
  assert.deepEqual(liveIn("/opt/app", "server* 10", "README 10", "node_modules/ 90", "a.json 90"), []);
});

test("an undeclared file is reported whatever its name and age", () => {
  for (const name of ["conf/users.php", ".env", "app.log", "run*", "cache/", "node_modules/", "lib2/a.py"]) {
    const { undeclared } = classify("/app", ["/app/lib"], ["lib/a.py 1", `${name} 1`]);
    assert.deepEqual(
      undeclared.map(([path]) => path),
      [`/app/${name.split(/[*/]/)[0]}`],
    );
  }
});

test("uploads and databases are live data even if they changed together with the programs, unless they are declared themselves", () => {
  const names = [
    "app.py",
    "attachments/models.py",
    "static/media/logo.svg",
    "media/a.png",
    "scans/a.pdf",
    "tmp/app.sqlite3",
    "tmp/scratch",
  ];
  const files = names.map((name) => `${name} 7`);
  const data = ["/app/media", "/app/scans", "/app/tmp"];
  assert.deepEqual(
    liveIn("/app", ...files),
    data.map((path) => [path, 1]),
  );
  assert.deepEqual(classify("/app", ["/app", ...data], files).live, []);
});

test("pages and accounts in a data directory are live data in any format", () => {
  const stored = ["data/pages/start.html", "data/pages/about.php", "user/data/orders.yaml"];
  const others = ["data/.htaccess", "data/config.yaml", "conf/local.php", "src/data/menu.yaml"];
  assert.deepEqual(
    liveIn(
      "/srv/wiki",
      "index.php 1",
      ...stored.map((name) => `${name} 500`),
      ...others.map((name) => `${name} 900`),
    ),
    [
      ["/srv/wiki/data/pages", 2],
      ["/srv/wiki/user/data", 1],
    ],
  );
});
