import assert from "node:assert/strict";
import { test } from "node:test";
import { classifyMounts, type NamespaceRestrictions, namespacesForbidden } from "./user-namespaces.ts";

const NONE: NamespaceRestrictions = {
  isAppArmorRestricted: false,
  isUnprivilegedCloneDisabled: false,
  zeroLimits: [],
  isChroot: false,
  hasSeccompFilter: false,
  isProcMasked: false,
};
const remedy = (restrictions: Partial<NamespaceRestrictions>) =>
  namespacesForbidden("Operation not permitted", { ...NONE, ...restrictions }).next;

test("under AppArmor's restriction, the remedy is its sysctl or sudo", () => {
  assert.match(
    remedy({ isAppArmorRestricted: true }),
    /'sudo sysctl -w kernel\.apparmor_restrict_unprivileged_userns=0'.*with sudo$/,
  );
});

test("sudo is not suggested for a restriction that also applies to a lab of root", () => {
  const clone = remedy({ isUnprivilegedCloneDisabled: true });
  assert.match(clone, /'sudo sysctl -w kernel\.unprivileged_userns_clone=1'/);
  for (const next of [
    clone,
    remedy({ isChroot: true }),
    remedy({ zeroLimits: ["user.max_user_namespaces"] }),
  ])
    assert.doesNotMatch(next, /with sudo/);
});

test("a container on a restricted host gets both remedies, each once", () => {
  const next = remedy({ isAppArmorRestricted: true, isProcMasked: true, hasSeccompFilter: true });
  assert.deepEqual(next.match(/sysctl -w kernel\.apparmor|--privileged/g), [
    "sysctl -w kernel.apparmor",
    "--privileged",
  ]);
});

test("a host's usual mounts are neither a chroot nor a masked /proc", () => {
  const host = `22 1 8:1 / / rw - ext4 /dev/sda1 rw
23 22 0:21 / /proc rw - proc proc rw
31 23 0:28 / /proc/sys/fs/binfmt_misc rw - autofs systemd-1 rw
`;
  for (const [own, init] of [
    [host, host],
    [host, ""],
    ["", ""],
  ] as const)
    assert.deepEqual(classifyMounts(own, init), { isChroot: false, isProcMasked: false });
});
