// Checks which files below /usr a rehearsal hides, with packages that real dpkg and rpm installed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { packageFile } from "../../../../src/platform/runtime/package-file.ts";
import { debianRoot, runInDebianRoot } from "../../../support/debian-root.ts";

const FILES = `for name in plain "with space" edited touched diverted conf ghost doc; do echo packaged >"$name"; done`;

const INSTALL_DEB = `mkdir -p site/DEBIAN site/usr/share/site
(cd site/usr/share/site && ${FILES})
printf 'Package: site\\nVersion: 1\\nArchitecture: all\\nMaintainer: a\\nDescription: a\\n' >site/DEBIAN/control
echo /usr/share/site/conf >site/DEBIAN/conffiles
dpkg-deb --build site
dpkg-divert --local --no-rename /usr/share/site/diverted
dpkg --install site.deb
echo live | tee /usr/share/site/diverted /usr/share/site/conf
dpkg --install site.deb`;

const INSTALL_RPM = `cat >site.spec <<'END'
Name: site
Version: 1
Release: 1
Summary: a
License: MIT
BuildArch: noarch
%description
%package empty
Summary: It has no files
%description empty
%install
mkdir -p %{buildroot}/usr/share/site && cd %{buildroot}/usr/share/site && ${FILES}
%files
/usr/share/site
%config(noreplace) /usr/share/site/conf
%ghost /usr/share/site/ghost
%doc /usr/share/site/doc
%files empty
END
rpmbuild -bb site.spec
rpm --install --nodeps --excludedocs ~/rpmbuild/RPMS/noarch/*
rm -r /var/lib/dpkg
for name in conf ghost doc; do echo live >/usr/share/site/$name; done`;

const LIST_HIDDEN = `import { readPackagedFiles } from "/opt/outlast/src/platform/linux/packaged-files.ts";
import { findUnpackagedFiles } from "/opt/outlast/src/verify/rehearsal/host-files/system-files.ts";
const { signal } = new AbortController();
console.log((await findUnpackagedFiles(await readPackagedFiles(signal), new Set(), signal)).join("\\n"));`;

async function hiddenAfter(install: string): Promise<string[] | undefined> {
  const script = `cd /tmp
(${install}) >&2 </dev/null
echo live >/usr/share/site/edited
touch /usr/share/site/touched
/opt/node --input-type=module`;
  const { code, stdout, stderr } = await runInDebianRoot(
    await debianRoot("13", ["rpm"]),
    ["sh", "-ec", script],
    {
      binds: { "/opt/node": process.execPath, "/opt/outlast": packageFile(".") },
      input: LIST_HIDDEN,
    },
  );
  assert.equal(code, 0, stderr);
  return stdout.match(/(?<=^\/usr\/share\/site\/).*/gm)?.toSorted();
}

test("a file that dpkg would not install with these contents is hidden", async () => {
  assert.deepEqual(await hiddenAfter(INSTALL_DEB), ["conf", "diverted", "edited"]);
});

test("a file that rpm would not install with these contents is hidden", async () => {
  assert.deepEqual(await hiddenAfter(INSTALL_RPM), ["conf", "doc", "edited", "ghost"]);
});
