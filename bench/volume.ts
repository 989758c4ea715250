// Measures a durable write to a volume replicated between two sites 10 ms apart. It is compared with the lower bound
// (the same bytes sent to the other site, written there and acknowledged) and with QEMU's quorum driver over a local
// and a remote file, the alternative that needs no kernel module. The three alternate within one run. As root, it also
// measures through ext4 and with PostgreSQL on top.
//
//   npm run -s bench -- volume [--runs 300]
import { closeSync, fdatasyncSync, openSync, writeSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { defaultCacheDirectory } from "../src/platform/runtime/directories.ts";
import { orThrow } from "../src/core/outcome.ts";
import { median } from "../src/verify/evidence/summary.ts";
import { startLab } from "../src/verify/lab/start-lab.ts";
import { topologyOf } from "../src/verify/lab/topology.ts";
import { isRealRoot } from "../src/platform/linux/real-root.ts";
import { toolDirectories, LAB_TOOLS, provideSystemTools } from "../src/platform/provisioning/system-tools.ts";
import { formatPlan } from "../src/plan/format.ts";
import { loadPlan } from "../src/plan/load.ts";
import { systemClock as clock } from "../src/platform/runtime/clock.ts";
import { OWNER_ONLY, removeTree, fileSize, writeFileAtomic } from "../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../src/platform/runtime/process.ts";
import { newId, newToken } from "../src/platform/runtime/random.ts";
import { attachVolume } from "../src/storage/volumes/mount.ts";
import { callVolume } from "../src/storage/volumes/control-socket.ts";
import { commandOfBuild } from "../test/released/earlier-release.ts";
import { until } from "../test/support/until.ts";
import { commitTimes } from "./volume/commits.ts";
import { labProcesses } from "./recovery/lab-processes.ts";
import { type Bar, report } from "./report.ts";

const { values } = parseArgs({
  args: process.argv.slice(2),
  options: { runs: { type: "string", default: "300" } },
});
const BARS = { overwrite: 1.2, append: 2.2, commit: 1.3 };
const PORT = 7_400;
const PEER_PORT = 7_500;
const START_MAX_MS = 60_000;
const BYTES = "512M";
const signal = new AbortController().signal;
const plan = await loadPlan("examples/postgresql-two-sites.yaml");
const topology = topologyOf(plan);
const [localSite, remoteSite] = topology.hosts.filter(({ kind }) => kind === "site");
if (localSite === undefined || remoteSite === undefined) throw new RangeError("a plan without two sites");
// Use a real disk, where fsync has a cost.
const directories = {
  here: await mkdtemp("/var/tmp/outlast-volume-"),
  there: await mkdtemp("/var/tmp/outlast-volume-"),
};
const secret = join(directories.here, "secret");
await writeFileAtomic(secret, newToken(), OWNER_ONLY);
const tools = orThrow(await provideSystemTools(LAB_TOOLS, defaultCacheDirectory(), signal));
const peer = orThrow(await provideSystemTools(["qemu-nbd"], defaultCacheDirectory(), signal));
const bars: Bar[] = [];
{
  await using lab = await startLab(
    {
      name: `volume-${newId().slice(0, 6)}`,
      topology,
      planText: formatPlan(topology.plan),
      programs: Object.fromEntries(topology.hosts.map(({ name }) => [name, []])),
      files: {},
      links: "relay",
      disks: "memory",
      diskBytesPerHost: 64 * 1024 ** 2,
      seed: 1,
    },
    { detached: false, toolDirectories: toolDirectories(tools), path: process.env["PATH"] ?? "", signal },
  );
  const processes = labProcesses(lab, fileURLToPath(new URL("volume/roles.ts", import.meta.url)));
  const startVolume = async (port: number, primary: string, secondary: string) => {
    for (const [site, directory, other] of [
      [localSite, primary, remoteSite],
      [remoteSite, secondary, localSite],
    ] as const)
      await processes.begin(
        site,
        `volume-${port}`,
        commandOfBuild(
          null,
          ...`volume serve --folder ${directory} --name data --size 512MiB --secret ${secret}`.split(" "),
          `--listen=${site.address}:${port}`,
          `--peer=${other.address}:${port}`,
        ),
      );
    const status = () => callVolume(primary, "standing", {}).catch(() => null);
    await until("the volume answers", START_MAX_MS, status);
    orThrow(await callVolume(primary, "lead", { epoch: 1, isNew: true }));
    await until("the volume is in sync", START_MAX_MS, async () => (await status())?.link === "whole");
  };
  await startVolume(PORT, directories.here, directories.there);
  await processes.beginRole(remoteSite, "echo", directories.there);

  const peerSocket = join(directories.here, "peer.sock");
  {
    const files = { here: join(directories.here, "peer"), there: join(directories.there, "peer") };
    for (const file of Object.values(files)) await runCommandOk(["truncate", `--size=${BYTES}`, file]);
    const serves = [peer.paths["qemu-nbd"] ?? "qemu-nbd", "--persistent", "--cache=writeback"];
    const listens = [`--bind=${remoteSite.address}`, `--port=${PEER_PORT}`, "--format=raw"];
    await processes.begin(remoteSite, "peer", [...serves, ...listens, files.there]);
    const both = [
      "driver=quorum,vote-threshold=2",
      `children.0.driver=file,children.0.filename=${files.here}`,
      "children.1.driver=nbd,children.1.open-timeout=30",
      `children.1.server.type=inet,children.1.server.host=${remoteSite.address},children.1.server.port=${PEER_PORT}`,
    ].join();
    await processes.begin(localSite, "peer", [...serves, `--socket=${peerSocket}`, "--image-opts", both]);
    while ((await fileSize(peerSocket)) === null) await clock.sleep(100);
  }

  const sockets = [join(directories.here, "disk.sock"), peerSocket];
  await processes.beginRole(localSite, "raw", remoteSite.address, values.runs, ...sockets);
  await processes.ended(localSite, "raw");
  const turns = await processes.allOutputOf<{ limitMs: number; diskMs: number[] }>(localSite, "raw");
  const limitMs = median(turns.map((turn) => turn.limitMs)) ?? Number.NaN;
  /** If `most` is null, the figure has no target. */
  const bar = (name: string, all: readonly number[], most: number | null): Bar => {
    const figure = (median(all) ?? Number.NaN) / limitMs;
    return {
      name: `${name}, median; the least is ${limitMs.toFixed(1)} ms`,
      figure: Math.round(figure * 100) / 100,
      unit: "times the least",
      bar: most === null ? null : `<= ${most}`,
      met: most === null ? null : figure <= most,
      runs: all.map((ms) => Math.round(ms * 10) / 10),
    };
  };
  /** `both` holds Outlast's times and QEMU's. */
  const beside = (name: string, both: readonly (readonly number[])[], most: number) => {
    const [ours = [], theirs = []] = both;
    bars.push(bar(name, ours, most), bar(`  the same by QEMU's quorum`, theirs, null));
  };
  const diskOf = (at: number) => turns.map(({ diskMs }) => diskMs[at] ?? Number.NaN);
  beside("4 KiB written and flushed", [diskOf(0), diskOf(1)], BARS.overwrite);
  if (isRealRoot()) {
    const attach = async (socket: string, name: string, directory: string) => {
      const mountPoint = join(directory, "mounted");
      const progress = (line: string) => void process.stderr.write(`${line}\n`);
      const tools = { cacheDirectory: defaultCacheDirectory(), clock, signal, progress };
      return {
        at: mountPoint,
        disk: await attachVolume({ socket, name, directory, mountPoint, isNew: true, ...tools }),
      };
    };
    await using mounted = new AsyncDisposableStack();
    const ours = await attach(join(directories.here, "disk.sock"), "data", directories.here);
    mounted.use(ours.disk);
    const theirs = await attach(peerSocket, "", join(directories.here, "of-the-peer"));
    mounted.use(theirs.disk);
    const block = Buffer.alloc(4096, "outlast");
    const files = [ours, theirs].map(({ at }) => openSync(join(at, "file"), "w"));
    const durable = (offset: (run: number) => number): number[][] => {
      const times: number[][] = files.map(() => []);
      for (let run = 0; run < Number(values.runs); run++)
        for (const [which, file] of files.entries()) {
          const beganMs = clock.nowMs();
          writeSync(file, block, 0, block.length, offset(run));
          fdatasyncSync(file);
          times[which]?.push(clock.nowMs() - beganMs);
        }
      return times;
    };
    const append = durable((run) => run * block.length);
    beside("4 KiB appended on ext4, and fdatasync", append, BARS.append);
    const overwrite = durable(() => 0);
    beside("4 KiB overwritten on ext4, and fdatasync", overwrite, BARS.overwrite);
    for (const file of files) closeSync(file);
    const commitsMs = await commitTimes(ours.at, Number(values.runs), clock, signal);
    bars.push(bar("PostgreSQL on it: a commit of one client", commitsMs, BARS.commit));
  }
}
for (const directory of Object.values(directories)) await removeTree(directory);
await report("volume", bars);
