// Builds the Debian package. No maintainer script starts a service or deletes data; that is left to 'outlast install'
// and 'outlast uninstall'.
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { runCommandOk } from "../../src/platform/runtime/process.ts";
import { type BuildContext, LONG_DESCRIPTION, PACKAGE, removalScript } from "./package.ts";
import { normaliseModes, pathIn, type Payload } from "./payload.ts";

/** Level 3 takes a third of the default's time for 5 % more bytes. */
const XZ = { DPKG_DEB_COMPRESSOR_TYPE: "xz", DPKG_DEB_COMPRESSOR_LEVEL: "3" };

const control = ({ architecture }: Payload, installedKb: number): string => `Package: outlast
Version: ${PACKAGE.version}
Architecture: ${architecture}
Maintainer: ${PACKAGE.maintainer}
Installed-Size: ${installedKb}
Depends: libc6 (>= 2.28), libstdc++6, libgcc-s1, passwd, iproute2, nftables, conntrack
Recommends: systemd
Suggests: postgresql, mariadb-server, restic, bubblewrap, wireguard-tools
Section: database
Priority: optional
Description: ${PACKAGE.description.replace(/^./, (first) => first.toLowerCase())}
${LONG_DESCRIPTION.replaceAll(/^/gm, " ")}
`;

const COPYRIGHT = `Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/
Upstream-Name: outlast

Files: *
Copyright: 2026 the authors of Outlast
License: Apache-2.0
 On Debian systems its text is in /usr/share/common-licenses/Apache-2.0.
 .
 The licences of the bundled packages are in
 /usr/lib/outlast/dist/licences.txt. Those of Node.js and etcd are in
 nodejs-licence.txt and etcd-licence.txt in /usr/share/doc/outlast.
`;

/** Lintian overrides, with their reasons. */
const OVERRIDES = `# The package ships the upstream Node.js binary unmodified.
outlast: embedded-library
outlast: unstripped-binary-or-object
outlast: hardening-no-pie
# etcd is a Go program.
outlast: statically-linked-binary
# Set DEBFULLNAME and DEBEMAIL to name the maintainer.
outlast: bogus-mail-host
outlast: bogus-mail-host-in-debian-changelog
`;

function changelog({ builtAtMs }: Payload): string {
  const date = new Date(builtAtMs).toUTCString().replace("GMT", "+0000");
  return `outlast (${PACKAGE.version}) unstable; urgency=medium

  * See /usr/lib/outlast/CHANGELOG.md.

 -- ${PACKAGE.maintainer}  ${date}
`;
}

/** Returns the path of the package. */
export async function buildDeb(payload: Payload, { work, out, signal }: BuildContext): Promise<string> {
  const tree = join(work, `deb-${payload.architecture}`);
  const at = (path: string) => pathIn(tree, path);
  await runCommandOk(["cp", "--archive", "--link", payload.tree, tree]);
  writeFileSync(at("usr/share/doc/outlast/copyright"), COPYRIGHT);
  writeFileSync(at("usr/share/doc/outlast/changelog.gz"), gzipSync(changelog(payload), { level: 9 }));
  writeFileSync(at("usr/share/lintian/overrides/outlast"), OVERRIDES);
  const { stdout } = await runCommandOk(["du", "-sk", "--apparent-size", tree]);
  writeFileSync(at("DEBIAN/control"), control(payload, Number.parseInt(stdout, 10)));
  writeFileSync(at("DEBIAN/prerm"), removalScript());
  chmodSync(at("DEBIAN/prerm"), 0o755);
  await normaliseModes(tree);
  const file = join(out, `outlast_${PACKAGE.version}_${payload.architecture}.deb`);
  // Tests choose the compression through dpkg-deb's own variables.
  const env = process.env["DPKG_DEB_COMPRESSOR_TYPE"] === undefined ? XZ : {};
  await runCommandOk(["dpkg-deb", "--root-owner-group", "--build", tree, file], {
    env,
    signal,
    timeoutMs: 600_000,
  });
  return file;
}
