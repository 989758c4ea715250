// Checks, before etcd starts, that its version is compatible with its data and with the other members. Running members
// are queried directly, so a dead or outdated agent cannot hide their version. Members that are not running yet report
// their version through their agent.
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import type { Failure } from "../../../core/outcome.ts";
import { compareVersions } from "../../../core/text/version-number.ts";
import { requestJsonBody } from "../../../platform/protocols/http/client.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { componentUrl } from "../../../platform/certificates/tls-identity.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { EngineInstallation, MemberSpec } from "../../contracts/engine.ts";
import { ETCD_PORTS, type EtcdPorts } from "../ports.ts";
import { sameSeries, type SiteVersion, versionRefusal } from "./versions.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

const REQUEST_TIMEOUT_MS = 500;
const versionResponse = z.object({ etcdserver: z.string(), etcdcluster: z.string() });

/** The version record is inside the data directory, so that it moves with the data. etcd ignores it. */
const versionFileOf = ({ memberDirectory }: Pick<MemberSpec, "memberDirectory">): string =>
  join(memberDirectory, "member", "started-by");

/** The version that last started this data; null if there is no data, or an early release of Outlast started it. */
export const readEtcdDataVersion = async (memberDirectory: string): Promise<string | null> =>
  (await readText(versionFileOf({ memberDirectory })))?.trim() || null;

async function recordVersion(memberDirectory: string, version: string): Promise<void> {
  try {
    await mkdir(join(memberDirectory, "member"), { recursive: true, mode: 0o700 });
    await writeFileAtomic(versionFileOf({ memberDirectory }), `${version}\n`);
  } catch (cause) {
    // A full disk must not block a member that may only need to start. The next start records the version.
    if (!["ENOSPC", "EDQUOT", "EROFS"].includes((cause as NodeJS.ErrnoException).code ?? "")) throw cause;
  }
}

/** Returns null if the member may start, after recording the version in its data directory. */
export async function checkEtcdAdmission(
  installed: Pick<EngineInstallation, "version">,
  member: Pick<MemberSpec, "name" | "members" | "memberDirectory">,
  reportedVersions: readonly { readonly site: string; readonly version: string }[],
  signal: AbortSignal,
  ports: EtcdPorts = ETCD_PORTS,
): Promise<Failure | null> {
  const { version } = installed;
  const dataVersion = await readEtcdDataVersion(member.memberDirectory);
  // If the series is unchanged, start immediately without waiting for other members.
  if (sameSeries(version, dataVersion)) {
    if (version !== dataVersion) await recordVersion(member.memberDirectory, version);
    return null;
  }
  const running = await Promise.all(
    member.members
      .filter(({ name }) => name !== member.name)
      .map((other) => runningVersionAt(other, signal, ports)),
  );
  const others = [
    ...running.filter((each) => each !== null),
    ...reportedVersions
      .filter(({ site }) => !running.some((each) => each?.site === site))
      .map((each) => ({ ...each, clusterVersion: null })),
  ];
  const refusal = versionRefusal({ site: member.name, version, dataVersion, others });
  if (refusal !== null) return refusal;
  await recordVersion(member.memberDirectory, version);
  return null;
}

export type EtcdPeer = MemberSpec["members"][number];

/** Returns null if none of the members responds. */
export async function oldestRunningVersion(
  peers: readonly EtcdPeer[],
  signal: AbortSignal,
  ports: EtcdPorts,
): Promise<string | null> {
  const running = await Promise.all(peers.map((peer) => runningVersionAt(peer, signal, ports)));
  return running.flatMap((each) => each?.version ?? []).toSorted(compareVersions)[0] ?? null;
}

async function runningVersionAt(
  peer: EtcdPeer,
  signal: AbortSignal,
  ports: EtcdPorts,
): Promise<SiteVersion | null> {
  const url = `${componentUrl(peer.address, ports.client)}/version`;
  const response = await withTimeout(linkTimeoutMs(REQUEST_TIMEOUT_MS, "request", peer), signal, (limit) =>
    requestJsonBody(url, limit),
  ).catch(
    // oxlint-disable-next-line outlast/no-discarded-error -- A member that does not answer has no running version.
    () => null,
  );
  const { success, data } = versionResponse.safeParse(response);
  return success ? { site: peer.name, version: data.etcdserver, clusterVersion: data.etcdcluster } : null;
}
