// Makes a running server load the site's certificate after a renewal. New connections get the new certificate.
import { ownTlsIdentity } from "../../../platform/certificates/tls-identity.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { writeMariadbCertificate } from "../config/managed-files.ts";
import type { MariadbPool } from "../connection/pool.ts";

const CHECK_EVERY_MS = 10_000;

/** The flush is not binlogged, because only the primary may write to the binlog. */
export function certificateRenewal(
  member: MemberSpec,
  unloggedConnections: MariadbPool,
  clock: Clock,
): (signal: AbortSignal) => Promise<void> {
  let checkedAtMs = Number.NEGATIVE_INFINITY;
  /** The files do not show what the server has loaded, because other actions also write them, and a flush can fail. */
  let flushed: string | null = null;
  return async (signal) => {
    const identity = ownTlsIdentity();
    if (
      identity === null ||
      member.passwordFile === undefined ||
      clock.nowMs() - checkedAtMs < CHECK_EVERY_MS
    )
      return;
    checkedAtMs = clock.nowMs();
    const current = identity.certificate + identity.authority;
    if (await writeMariadbCertificate(member.memberDirectory)) flushed = null;
    if (flushed === current) return;
    const result = await unloggedConnections.query({ text: "FLUSH LOCAL SSL" }, signal);
    if (result.kind === "done") flushed = current;
  };
}
