// Runs the fence's drills with the nftables and iproute2 of each Debian release, and beside its firewalls.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type DebianRelease, debianRoot } from "../../support/debian-root.ts";
import { FENCE_DRILLS } from "../fence/drills.ts";
import { FIREWALL_DRILLS } from "../fence/firewall-drills.ts";
import { type FenceDrillResults, runFenceRigOnDebian } from "../fence/run-fence-rig.ts";

const skip = process.getuid?.() !== 0 && "a Debian root needs root";
const TOOLS = ["nftables", "iproute2", "conntrack"];

function assertAllHeld(results: FenceDrillResults, drills: object): void {
  assert.deepEqual(Object.keys(results), Object.keys(drills));
  assert.deepEqual(
    Object.entries(results).filter(([, { held }]) => !held),
    [],
  );
}

for (const release of ["13", "unstable"] satisfies DebianRelease[]) {
  test(`the fence's guarantees hold on Debian ${release}`, { skip }, async () => {
    assertAllHeld(await runFenceRigOnDebian(await debianRoot(release, TOOLS), "kept"), FENCE_DRILLS);
  });

  test(`ufw's and firewalld's rules apply as written on Debian ${release}, and a reload leaves the fence working`, {
    skip,
  }, async () => {
    const root = await debianRoot(release, TOOLS, ["ufw", "firewalld", "procps"]);
    assertAllHeld(await runFenceRigOnDebian(root, "firewalls"), FIREWALL_DRILLS);
  });
}
