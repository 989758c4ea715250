import assert from "node:assert/strict";
import { test } from "node:test";
import { isSharedLibrary, packagesToInstall, programPackages } from "./debian-packages.ts";

test("of a dependency closure only shared libraries are unpacked, never libc", () => {
  const closure = [
    "libc6",
    "libmnl0",
    "libssl3",
    "libssl3t64",
    "libpython3.11",
    "libpython3.11-stdlib",
    "bind9-libs",
    "adduser",
  ];
  assert.deepEqual(closure.filter(isSharedLibrary), [
    "libmnl0",
    "libssl3",
    "libssl3t64",
    "libpython3.11",
    "bind9-libs",
  ]);
});

test("a simulated installation yields the new packages and the upgraded libraries", () => {
  const simulation = `NOTE: This is only a simulation!
Inst libc6 [2.36-9] (2.36-9+deb12u13 Debian:12.12/oldstable [amd64])
Inst libpq5 [15.8-0+deb12u1] (15.14-0+deb12u1 Debian:12.12/oldstable [amd64])
Inst python3.11 [3.11.2-6] (3.11.2-6+deb12u6 Debian:12.12/oldstable [amd64]) []
Inst erlang-base (1:25.2.3+dfsg-1 Debian:12.12/oldstable [amd64])
Conf erlang-base (1:25.2.3+dfsg-1 Debian:12.12/oldstable [amd64])
`;
  assert.deepEqual(packagesToInstall(simulation), ["libpq5", "erlang-base"]);
});

test("programs are followed into a versioned package, or one that was split off", () => {
  const dependencies = `postgresql
  Depends: postgresql-17
  Suggests: postgresql-doc
prometheus
  Depends: promtool
  Depends: liblz4-1
`;
  assert.deepEqual(programPackages(["postgresql", "prometheus"], dependencies), [
    "postgresql-17",
    "promtool",
  ]);
});
