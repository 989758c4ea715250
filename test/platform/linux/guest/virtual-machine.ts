// Boots a Debian release's own kernel in QEMU, and runs shell scripts in it over a serial port. The guest is an initramfs
// with that release's network tools, and has no disk and no network device. Building it needs root.
//
// Software emulation is about 75 times slower than the host, so use it to check correctness, and never for a figure.
import { join } from "node:path";
import { createInterface } from "node:readline";
import { shellQuote } from "../../../../src/core/text/shell-quote.ts";
import { startProcess } from "../../../../src/platform/runtime/process.ts";
import { addDebianLayer, APT_UPDATE, type DebianRelease, debianRoot } from "../../../support/debian-root.ts";
import { debianPackages } from "../../../support/provisioning.ts";

export interface VirtualMachine extends AsyncDisposable {
  /** Runs the lines with `sh -e`, and returns its trimmed output and error output. Throws if it fails. */
  run(...lines: readonly string[]): Promise<string>;
}

const STEP_TIMEOUT_MS = 600_000;
const EXIT_MARK = "@exit";

/** Each line on the serial port is one script in base64. */
const INIT = `#!/bin/sh
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev
stty raw -echo
while echo && echo "${EXIT_MARK} \${status:-0}" && read -r line; do
  echo "$line" | base64 -d >/tmp/script
  sh -e /tmp/script </dev/null 2>&1
  status=$?
done
`;

const PROGRAMS = "nft ip tc wg ping perl modprobe";
/** The kernel loads them on demand, as on a server. */
const MODULES = "nf_tables nft_* nf_conntrack* veth bridge wireguard sch_netem sch_htb cls_flower crc32c*";

/** Unpacks the kernel instead of installing it, which would also build an initramfs with every driver. */
const BUILD_GUEST = `set -e
${APT_UPDATE}
cd /tmp
apt-get -q download $(apt-cache depends linux-image-amd64 | awk '/Depends: linux-(image|binary|modules)-/ { print $2 }')
for package in *.deb; do dpkg -x "$package" kernel; done
[ -e kernel/lib ] || ln -s usr/lib kernel/lib
version=$(ls kernel/lib/modules)
depmod -b kernel "$version"
mkdir -p /guest fs/usr/bin fs/usr/sbin fs/usr/lib/modules/$version fs/usr/lib64 fs/proc fs/sys fs/dev fs/tmp fs/run fs/var fs/etc
for name in bin sbin lib lib64; do ln -s usr/$name fs/$name; done
ln -s /run fs/var/run
cp kernel/boot/vmlinuz-$version /guest/kernel
for name in busybox ${PROGRAMS}; do
  path=$(command -v $name)
  cp -L --parents $path $(ldd $path | grep -o '/[^ ]*') fs
done
for name in $(busybox --list); do [ -e fs/usr/bin/$name ] || [ -e fs/usr/sbin/$name ] || ln -s busybox fs/usr/bin/$name; done
cp -a --parents /usr/lib/x86_64-linux-gnu/perl-base fs
set -f
for pattern in ${MODULES}; do find kernel/lib/modules/ -name "$pattern.ko*" -printf '%f\\n'; done | sed 's/\\.ko.*//' >names
modprobe -d kernel -S "$version" --show-depends -a $(cat names) | awk '/^insmod/ { print $2 }' | sort -u >files
set +f
while read -r file; do xz -dc "$file" >"fs/lib/modules/$version/$(basename "$file" .xz)"; done <files
cp kernel/lib/modules/$version/modules.builtin* kernel/lib/modules/$version/modules.order fs/lib/modules/$version
depmod -b fs "$version"
printf %s ${shellQuote(INIT)} >fs/init
chmod +x fs/init
(cd fs && find . | busybox cpio -o -H newc) >/guest/initramfs
`;

async function qemuCommand(release: DebianRelease) {
  const tools = ["busybox", "iproute2", "iputils-ping", "kmod", "nftables", "wireguard-tools", "xz-utils"];
  const { layers } = await addDebianLayer(await debianRoot(release, tools), "a kernel", BUILD_GUEST);
  const { root, env } = await debianPackages(
    ["qemu-system-x86", "qemu-system-common", "qemu-system-data", "seabios"],
    "tools/qemu-system",
    AbortSignal.timeout(STEP_TIMEOUT_MS),
  );
  const argv = [
    ["setpriv", "--pdeathsig", "KILL", "--", join(root, "usr/bin/qemu-system-x86_64")],
    ["-L", join(root, "usr/share/qemu"), "-L", join(root, "usr/share/seabios")],
    // With -icount, the guest's clock counts its instructions, so a busy host does not make its timeouts expire.
    "-accel tcg -icount shift=0 -m 512 -nodefaults -nic none -display none -no-reboot -serial stdio".split(
      " ",
    ),
    ["-kernel", join(layers[0], "guest/kernel"), "-initrd", join(layers[0], "guest/initramfs")],
    ["-append", "console=ttyS0 loglevel=1 panic=-1 mitigations=off cryptomgr.notests NO_COLOR=1"],
  ].flat();
  return { argv, env: { ...env, QEMU_MODULE_DIR: join(root, "usr/lib/x86_64-linux-gnu/qemu") } };
}

export async function bootVirtualMachine(release: DebianRelease): Promise<VirtualMachine> {
  const { argv, env } = await qemuCommand(release);
  const qemu = await startProcess(argv, { env, stdio: ["pipe", "pipe", "inherit"] });
  const { stdin, stdout } = qemu.process;
  if (stdin === null || stdout === null) throw new Error("QEMU has no pipes");
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();

  async function result(script: string): Promise<string> {
    const timer = setTimeout(() => qemu.process.kill("SIGKILL"), STEP_TIMEOUT_MS);
    const output: string[] = [];
    let line = await lines.next();
    for (; line.done !== true && !line.value.startsWith(EXIT_MARK); line = await lines.next())
      output.push(line.value);
    clearTimeout(timer);
    if (line.value === `${EXIT_MARK} 0`) return output.join("\n").trim();
    const problem = line.done === true ? "the guest stopped or timed out" : "a script failed in the guest";
    throw new Error(`${problem}:\n${output.join("\n")}\nThe script:\n${script}`);
  }

  await result("/init");
  return {
    run(...scriptLines) {
      const script = scriptLines.join("\n");
      stdin.write(`${Buffer.from(script).toString("base64")}\n`);
      return result(script);
    },
    [Symbol.asyncDispose]: () => qemu.stop(1_000),
  };
}
