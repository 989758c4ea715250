// Checks a lab's prerequisites by actually creating namespaces, a veth pair, a vxlan device and nft rules. All missing
// prerequisites are reported together, each with its remedies. The test objects disappear with their namespaces.
import { mkdtemp, writeFile } from "node:fs/promises";
import { arch, platform, tmpdir } from "node:os";
import { join } from "node:path";
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import type { Failure } from "../../core/outcome.ts";
import { makeDirectory, removeTree } from "../runtime/files/files.ts";
import { fileFailure } from "../provisioning/atomic-install.ts";
import { newId } from "../runtime/random.ts";
import { runCommand } from "../runtime/process.ts";
import { findDroppingChains, forwardingBlocked } from "./forward-policy.ts";
import { LAB_TOOLS, provideSystemTools } from "../provisioning/system-tools.ts";
import { LAB_NAMESPACES, userNamespaceProblem } from "./user-namespaces.ts";

export interface LabPreflight {
  /** Descriptions of the checks that passed. */
  readonly passed: readonly string[];
  readonly missing: readonly Failure[];
  /** What would stop this machine from acting as a gateway. It does not affect a lab, which has its own network. */
  readonly gatewayProblem?: Failure;
}

/** The steps of the test in new namespaces. Each prints one line: "ok STEP" or "no STEP message". */
const STEPS: Readonly<
  Record<string, { readonly code: ErrorCode; readonly description: string; readonly next: string }>
> = {
  tmpfs: {
    code: "NO_TMPFS",
    description: "a tmpfs in a new mount namespace",
    next: "allow mounts in user namespaces (containers: --security-opt seccomp=unconfined, or --privileged)",
  },
  netns: {
    code: "NO_NETNS",
    description: "a named network namespace",
    next: "allow network namespaces (sysctl user.max_net_namespaces; containers: --cap-add NET_ADMIN, SYS_ADMIN)",
  },
  veth: {
    code: "NO_VETH",
    description: "a veth pair",
    next: "run 'modprobe veth' as root, or use a kernel with CONFIG_VETH",
  },
  vxlan: {
    code: "NO_VXLAN",
    description: "a vxlan device",
    next: "run 'modprobe vxlan' as root, or use a kernel with CONFIG_VXLAN",
  },
  nft: {
    code: "NO_NFT",
    description: "nft rules: nat, a set with timeouts, conntrack marks",
    next: "run 'modprobe -a nf_tables nft_chain_nat nft_ct nf_conntrack' as root, or use a kernel that has these modules",
  },
};

const NFT_CHECK_SCRIPT = `
add table inet preflight
add set inet preflight live { type mark; flags timeout; timeout 1s; }
add chain inet preflight nat { type nat hook prerouting priority dstnat; }
add rule inet preflight nat ip daddr 10.79.0.1 tcp dport 8080 ct mark set 1 dnat ip to 10.77.1.1
add chain inet preflight filter { type filter hook forward priority filter; }
add rule inet preflight filter ct mark @live reject with tcp reset
`;

const CHECK_SCRIPT = `
ip=$1 nft=$2
step() { name=$1; shift; if words=$("$@" 2>&1); then echo "ok $name"; else echo "no $name $(echo $words)"; fi; }
step tmpfs mount -t tmpfs tmpfs /run
mkdir -p /run/netns
step netns "$ip" netns add trial
step veth "$ip" link add veth0 type veth peer name veth1
step vxlan "$ip" link add vxlan0 type vxlan id 7 local 127.0.0.1 remote 127.0.0.1 dstport 4790 nolearning
load() { printf '%s' "$3" | "$1" -f -; }
step nft load "$nft" -f "$3"
`;

const missing = (code: ErrorCode, what: string, where: string, next: string): Failure => ({
  code,
  definite: true,
  what,
  where,
  next,
});

export async function runLabPreflight(
  cacheDirectory: string,
  signal: AbortSignal,
  progress: (line: string) => void = () => undefined,
): Promise<LabPreflight> {
  const passed: string[] = [];
  const failures: Failure[] = [];
  if (platform() !== "linux") {
    const what = `the lab requires Linux, but this system is ${platform()}`;
    return {
      passed,
      missing: [
        missing("LINUX_NEEDED", what, "this machine", "use a Linux machine, virtual machine or container"),
      ],
    };
  }
  const platformFailure = unsupportedPlatform();
  if (platformFailure !== null) failures.push(platformFailure);
  const cacheFailure = await checkCache(cacheDirectory);
  if (cacheFailure === null) passed.push(`the cache ${cacheDirectory} is writable`);
  else failures.push(cacheFailure);

  // If the cache is unusable, missing tools go to a temporary directory, so that the kernel can still be checked.
  const toolsDirectory =
    cacheFailure === null ? cacheDirectory : await mkdtemp(join(tmpdir(), "outlast-preflight-"));
  try {
    const tools = await provideSystemTools(LAB_TOOLS, toolsDirectory, signal, progress);
    if (tools.kind !== "done") return { passed, missing: [...failures, tools.failure] };
    const { paths, sources } = tools.value;
    passed.push(...Object.keys(paths).map((name) => `${name} (${sources[name] ?? ""})`));
    const namespaceCheck = await checkNamespaces(paths, signal);
    passed.push(...namespaceCheck.passed);
    const dropping = await findDroppingChains(paths["nft"] ?? "nft", signal);
    // There is no plan to give the address family, so IPv6 is assumed only if nothing drops IPv4.
    const family = dropping.every((chain) => chain.startsWith("ip6 ")) ? "ip6" : "ip";
    const gatewayProblem =
      dropping.length === 0 ? {} : { gatewayProblem: forwardingBlocked(dropping, "VIRTUAL_ADDRESS", family) };
    return { passed, missing: [...failures, ...namespaceCheck.missing], ...gatewayProblem };
  } finally {
    if (toolsDirectory !== cacheDirectory) await removeTree(toolsDirectory);
  }
}

function unsupportedPlatform(): Failure | null {
  if (!["x64", "arm64"].includes(arch()))
    return missing(
      "MACHINE_NOT_SUPPORTED",
      `no database binaries are available for the ${arch()} architecture`,
      "this machine",
      "use an x64 or arm64 machine",
    );
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
  if (header.glibcVersionRuntime !== undefined) return null;
  return missing(
    "NO_GLIBC",
    "this system's C library is not glibc (musl?)",
    "this machine",
    "use a distribution or container with glibc, for example Debian or Fedora",
  );
}

async function checkCache(cacheDirectory: string): Promise<Failure | null> {
  const file = join(cacheDirectory, `.preflight-${newId().slice(0, 8)}`);
  try {
    await makeDirectory(cacheDirectory);
    await writeFile(file, "x");
    await removeTree(file);
    return null;
  } catch (cause) {
    return fileFailure(cause, cacheDirectory);
  }
}

async function checkNamespaces(
  paths: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<LabPreflight> {
  const unshare = paths["unshare"] ?? "unshare";
  const namespaceFailure = await userNamespaceProblem(unshare, signal);
  if (namespaceFailure !== null) return { passed: [], missing: [namespaceFailure] };
  const script = [
    "sh",
    "-c",
    CHECK_SCRIPT,
    "sh",
    paths["ip"] ?? "ip",
    paths["nft"] ?? "nft",
    NFT_CHECK_SCRIPT,
  ];
  const { stdout } = await runCommand([unshare, ...LAB_NAMESPACES.split(" "), "--", ...script], {
    signal,
    timeoutMs: 20_000,
  });
  return parsePreflightOutput(stdout.split("\n"));
}

/** Classifies the test's output. A step without a line counts as failed. Pure. */
export function parsePreflightOutput(lines: readonly string[]): LabPreflight {
  const passed = ["user, mount, process and network namespaces"];
  const failures: Failure[] = [];
  for (const [step, { code, description, next }] of Object.entries(STEPS)) {
    if (lines.includes(`ok ${step}`)) passed.push(description);
    else {
      const errorText = lines.find((line) => line.startsWith(`no ${step}`))?.slice(4 + step.length) ?? "";
      failures.push(
        missing(
          code,
          `cannot create ${description}${errorText === "" ? "" : `: ${errorText}`}`,
          "preflight test in new namespaces",
          next,
        ),
      );
    }
  }
  return { passed, missing: failures };
}
