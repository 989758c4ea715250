import assert from "node:assert/strict";
import { test } from "node:test";
import { debianMirrorSettings } from "../runtime/directories.ts";
import { chooseDebianMirror } from "./debian-mirror.ts";

const uris = (...indexes: string[]) =>
  indexes.map((index) => `'${index}/binary-amd64/Packages.xz' Packages 0`).join("\n");

test("the machine's Debian archives are chosen over other vendors' repositories", () => {
  const listed = uris(
    "https://vendor.example.test/deb/dists/stable/main",
    "https://vendor.example.test/linux/debian/dists/bookworm/stable",
    "http://security.example.test/debian-security/dists/bookworm-security/main",
    "http://mirror.example.test/debian/dists/bookworm/main",
  );
  assert.deepEqual(chooseDebianMirror(listed, debianMirrorSettings({})), {
    archive: "http://mirror.example.test/debian",
    security: "http://security.example.test/debian-security",
  });
});

test("a machine with another distribution needs the variable", () => {
  const listed = uris("http://mirror.example.test/ubuntu/dists/noble/main");
  assert.equal(chooseDebianMirror(listed, debianMirrorSettings({})), null);
  assert.deepEqual(
    chooseDebianMirror(
      listed,
      debianMirrorSettings({ OUTLAST_DEBIAN_MIRROR: "http://m.example.test/debian/" }),
    ),
    {
      archive: "http://m.example.test/debian",
      security: "http://m.example.test/debian-security",
    },
  );
});
