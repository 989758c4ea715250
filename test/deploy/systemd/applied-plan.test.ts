// Commands find a machine's applied plan through the record that `install` writes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatInstallRecord } from "../../../src/deploy/systemd/install-record.ts";
import { serviceDirectoryOf } from "../../../src/plan/applied/record.ts";

const recordWith = (dataDirectory: string | null) =>
  formatInstallRecord({
    workload: "shop",
    engine: "postgresql",
    target: { kind: dataDirectory === null ? "region" : "site", name: "paris" },
    dataDirectory,
    mountsDisk: false,
    cluster: null,
    account: null,
    runsAs: null,
    directories: [],
    files: {},
    services: [],
  });

test("the applied plan is the agent's at a site, and the balancer's on a gateway", () => {
  assert.equal(serviceDirectoryOf(recordWith("/srv/shop")), "/srv/shop");
  assert.equal(serviceDirectoryOf(recordWith(null)), "/var/lib/outlast/balancer/shop");
});
