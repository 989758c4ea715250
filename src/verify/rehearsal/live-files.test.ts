import assert from "node:assert/strict";
import { test } from "node:test";
import { countLiveFiles } from "./live-files.ts";

/** Each entry is "PATH MINUTES", with "/" after a directory and "*" after an executable. */
const liveIn = (root: string, ...entries: string[]) =>
  countLiveFiles(
    entries.map((entry) => {
      const [name = "", minutes] = entry.split(" ");
      const stats = {
        ctimeMs: Number(minutes) * 60_000,
        size: 1,
        isFile: () => !name.endsWith("/"),
        isDirectory: () => name.endsWith("/"),
      };
      return { root, path: `${root}/${name.replace(/[*/]$/, "")}`, stats, isCommand: name.endsWith("*") };
    }),
  );

test("uploads are live data whether they are older or newer than the last deployment, and its assets are not", async () => {
  const deployed = ["manage.py 100", "static/logo.png 100.9", "shop/views.py 5000", "static/new.png 5001"];
  assert.deepEqual(await liveIn("/srv/shop", ...deployed), []);
  const uploads = ["media/files/alice/a.pdf 2000", "media/files/bob/b.pdf 9000", "db.sqlite3 9000"];
  assert.deepEqual(await liveIn("/srv/shop", ...deployed, ...uploads), [
    ["/srv/shop/media/files", 2],
    ["/srv/shop/db.sqlite3", 1],
  ]);
});

test("an uploaded script is no deployment", async () => {
  const uploads = ["media/docs/invoice.pdf 500", "media/docs/attachment.js 500"];
  assert.deepEqual(await liveIn("/srv/shop", "manage.py 1", ...uploads), [["/srv/shop/media/docs", 2]]);
});

test("configuration, templates and logs may change at any time", async () => {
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
  assert.deepEqual(await liveIn("/opt/app", "server* 1", ...edited.map((name) => `${name} 500`)), []);
  assert.deepEqual(await liveIn("/etc/app", "secret 500"), []);
});

test("a binary or a directory of packages marks a deployment", async () => {
  assert.deepEqual(await liveIn("/opt/app", "server* 10", "README 10", "node_modules/ 90", "a.json 90"), []);
  assert.deepEqual(await liveIn("/mnt/share", "scans/a.pdf 10"), [["/mnt/share/scans", 1]]);
});
