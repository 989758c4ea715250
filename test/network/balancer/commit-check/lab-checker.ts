// Runs commit checks and administrators' requests on a lab host. Each line of input is answered by one line of JSON.
import { createInterface } from "node:readline";
import {
  type DatabaseProbe,
  openDatabaseProbe,
} from "../../../../src/network/balancer/health/commit/database-probe.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { openByUrl } from "../../../engines/targets/open-by-url.ts";

export type LabCheckerRequest =
  | { readonly kind: "probe"; readonly url: string; readonly site: string }
  | { readonly kind: "native"; readonly url: string; readonly text: string };

const PROBE_TIMEOUT_MS = 2_000;
const NATIVE_TIMEOUT_MS = 20_000;
const probes = new Map<string, DatabaseProbe>();

async function answer(request: LabCheckerRequest): Promise<unknown> {
  if (request.kind === "native") {
    await using target = await openByUrl(request.url);
    return await target.native?.(request.text, AbortSignal.timeout(NATIVE_TIMEOUT_MS));
  }
  const { site, url } = request;
  const options = { site, url, passwordFile: null, record: site, timeoutMs: PROBE_TIMEOUT_MS, clock };
  const probe = probes.get(site) ?? (await openDatabaseProbe(options));
  probes.set(site, probe);
  return await probe.run(AbortSignal.timeout(PROBE_TIMEOUT_MS));
}

for await (const line of createInterface({ input: process.stdin }))
  console.log(JSON.stringify(await answer(JSON.parse(line) as LabCheckerRequest)));
for (const probe of probes.values()) probe[Symbol.dispose]();
