import assert from "node:assert/strict";
import { test } from "node:test";
import { classifyPaths } from "./classify.ts";

/** Each entry is "PATH MINUTES", with "/" after a directory and "*" after an executable. */
const classify = (root: string, ...entries: string[]) =>
  classifyPaths(
    entries.map((entry) => {
      const [name = "", minutes] = entry.split(" ");
      return {
        root,
        path: `${root}/${name.replace(/[*/]$/, "")}`,
        ctimeMs: Number(minutes) * 60_000,
        isDirectory: name.endsWith("/"),
        isCommand: name.endsWith("*"),
      };
    }),
  );
const liveIn = (root: string, ...entries: string[]) =>
  classify(root, ...entries).live.map(([path, files]) => [path, files.length]);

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
  assert.deepEqual(liveIn("/mnt/share", "scans/a.pdf 10"), [["/mnt/share/scans", 1]]);
});

test("of the files that were copied with the programs, those that may be data are hidden", () => {
  const needed = [
    "manage.py",
    "package.json",
    "attachments/models.py",
    "templates/attachments/list.html",
    "config/routes.xml",
    "jdk/bin/",
    "venv/bin/activate",
    "jdk/lib/modules",
  ];
  const data = [
    "data/vendor/a.csv",
    "kafka/00000000.log",
    "orders.json",
    "share/a.pdf",
    "static/media/logo.svg",
    "templates/a.docx",
  ];
  const { live, hidden } = classify("/app", ...[...needed, ...data].map((name) => `${name} 7`));
  assert.deepEqual(live, []);
  assert.deepEqual(
    hidden.flatMap(([, files]) => files.map(({ path }) => path.slice("/app/".length))).sort(),
    data,
  );
});

test("uploads and databases are live data even if they changed together with the programs", () => {
  const files = ["app.py", "data/logo.png", "data/media/film.ts", "tmp/app.sqlite3", "tmp/scratch"];
  const { live, hidden } = classify("/app", ...files.map((name) => `${name} 7`));
  assert.deepEqual(
    [live, hidden].map((groups) => groups.map(([path]) => path)),
    [["/app/data/media", "/app/tmp"], ["/app/data/logo.png"]],
  );
});

test("pages and accounts in a data directory are live data in any format, unless they came with the programs", () => {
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
  assert.deepEqual(classify("/srv/wiki", "index.php 1", ...stored.map((name) => `${name} 1`)), {
    live: [],
    hidden: [],
  });
});
