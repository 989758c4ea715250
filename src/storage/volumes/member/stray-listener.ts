// Finds an application that still runs although its command has ended. It would keep state that is not on the volume, and answer probes.
import type { Failure } from "../../../core/outcome.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { probeApplication } from "../../../platform/protocols/application-probe.ts";
import type { VolumeHostTask } from "./mode.ts";

/** A local connection is accepted or refused at once. */
const PROBE_TIMEOUT_MS = 250;

/** Call it only while the engine is stopped. */
export async function strayListener({
  engineAddress,
}: Pick<VolumeHostTask, "engineAddress">): Promise<Failure | null> {
  if (engineAddress === undefined) return null;
  const { host, port } = engineAddress;
  const settings = { probe: { kind: "tcp" }, port, probeTimeoutMs: PROBE_TIMEOUT_MS } as const;
  if ((await probeApplication(settings, host, new AbortController().signal)) !== null) return null;
  return {
    code: "PORT_IN_USE",
    definite: true,
    what: `a process listens on ${hostPort(host, port)} although the application's command is not running`,
    where: "the application's port",
    next: "find it with 'ss -ltnp' and stop it, and keep the application in the foreground",
  };
}
