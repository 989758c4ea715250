// Builds the RPM for RHEL 9 and 10 and their rebuilds. It has the same files and the same scriptlet as the deb.
import { cpSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommandOk } from "../../src/platform/runtime/process.ts";
import {
  ARCHITECTURES,
  type BuildContext,
  LONG_DESCRIPTION,
  PACKAGE,
  removalScript,
  ROOT,
} from "./package.ts";
import { normaliseModes, pathIn, type Payload } from "./payload.ts";
import { rpmCommand } from "./rpm-tools.ts";

const escapeMacros = (text: string): string => text.replaceAll("%", "%%");

// The payload is final, so rpmbuild must not strip binaries, rewrite interpreters or derive dependencies.
const spec = (release: number): string => `%global __os_install_post %{nil}
%global __arch_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_filedigest_algorithm 8

Name: outlast
Version: ${PACKAGE.version}
Release: ${release}
Summary: ${escapeMacros(PACKAGE.description)}
License: Apache-2.0
Packager: ${escapeMacros(PACKAGE.maintainer)}
AutoReqProv: no
Requires: glibc >= 2.28, libstdc++, libgcc, shadow-utils, util-linux, iproute, nftables, conntrack-tools, tar, gzip, perl-interpreter, perl-Socket
Recommends: systemd
Suggests: postgresql-server, mariadb-server, restic, bubblewrap, wireguard-tools
Provides: bundled(etcd) = ${PACKAGE.etcdVersion}

%description
${escapeMacros(LONG_DESCRIPTION)}

%install
mkdir -p "%{buildroot}"
cp --archive --link "%{_sourcedir}/usr" "%{buildroot}"

%preun
${escapeMacros(removalScript())}
%files
%defattr(-,root,root,-)
/usr/bin/outlast
/usr/bin/kubectl-outlast
/usr/lib/outlast
%license /usr/share/licenses/outlast
%doc /usr/share/man/man1/*
`;

export interface RpmOptions {
  /** The number that orders builds of one version. */
  readonly release?: number;
  /** The value of rpm's _binary_payload. RHEL 9 uses zstd too, which is several times faster than xz. */
  readonly compression?: string;
}

/** Returns the path of the package. */
export async function buildRpm(
  payload: Payload,
  context: BuildContext,
  { release = 1, compression = "w9.zstdio" }: RpmOptions = {},
): Promise<string> {
  const architecture = ARCHITECTURES[payload.architecture].rpm;
  const top = join(context.work, `rpm-${architecture}-${release}`);
  const tree = join(top, "SOURCES");
  mkdirSync(top);
  await runCommandOk(["cp", "--archive", "--link", payload.tree, tree]);
  const licences = pathIn(tree, "usr/share/licenses/outlast");
  renameSync(join(tree, "usr/share/doc/outlast"), licences);
  cpSync(join(ROOT, "LICENSE"), join(licences, "LICENSE"));
  await normaliseModes(tree);
  writeFileSync(join(top, "outlast.spec"), spec(release));
  const name = `outlast-${PACKAGE.version}-${release}.${architecture}.rpm`;
  const macros = {
    _topdir: top,
    _sourcedir: tree,
    _tmppath: top,
    _dbpath: join(top, "database"),
    _rpmdir: context.out,
    _rpmfilename: name,
    _binary_payload: compression,
    _buildhost: "localhost",
  };
  await runCommandOk(
    [
      ...(await rpmCommand("rpmbuild", context)),
      "-bb",
      "--quiet",
      "--nodeps",
      `--target=${architecture}-linux`,
      ...Object.entries(macros).flatMap(([macro, value]) => ["--define", `${macro} ${escapeMacros(value)}`]),
      join(top, "outlast.spec"),
    ],
    { signal: context.signal, timeoutMs: 900_000 },
  );
  return join(context.out, name);
}
