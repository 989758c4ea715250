import assert from "node:assert/strict";
import { test } from "node:test";
import { installCommand, parseDistribution } from "./distribution.ts";

const command = (osRelease: string) =>
  installCommand(parseDistribution(osRelease), { deb: "conntrack", rpm: "conntrack-tools" });

test("a remedy names the distribution's own package manager and package", () => {
  assert.equal(command('VERSION_ID="13"\nID=debian\n'), "'apt-get install conntrack'");
  assert.equal(command("ID=ubuntu\nID_LIKE=debian\n"), "'apt-get install conntrack'");
  assert.equal(command('ID="rocky"\nID_LIKE="rhel centos fedora"\n'), "'dnf install conntrack-tools'");
  assert.equal(command(""), "'apt-get install conntrack' or 'dnf install conntrack-tools'");
});
