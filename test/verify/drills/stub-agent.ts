// A stub agent that serves only the API: it reports a healthy site and accepts isolation drills. Arguments: plan, site,
// data directory, certificates.
import { requireAddress } from "../../../src/core/plan/site-address.ts";
import { siteOf } from "../../../src/core/plan/plan.ts";
import { startAgentServer } from "../../../src/failover/agent/api/server.ts";
import { wireSiteDrills } from "../../../src/strategies/wiring/site-drills.ts";
import { loadTlsIdentity } from "../../../src/platform/certificates/load-identity.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { interruptSignal } from "../../../src/platform/runtime/process.ts";
import {
  sentStatusOf,
  siteResponse as answerOf,
  type EXAMPLE_SITES,
} from "../../failover/status/example-responses.ts";

const [file = "", site = "", dataDirectory = "", certificates = ""] = process.argv.slice(2);
const plan = await loadPlan(file);
await loadTlsIdentity(plan, { certificates }, { site }, clock);
const answer = answerOf(site as (typeof EXAMPLE_SITES)[number]);
const { report } = answer;
if (report.kind === "unknown") throw new RangeError("it answers nothing");
const signal = interruptSignal();
const log = startLog("agent", site);
const drills = await wireSiteDrills({ plan, site, dataDirectory, tokenFile: null, log }, signal);
await using _server = await startAgentServer(requireAddress(siteOf(plan, site).address, site), {
  site,
  status: () => sentStatusOf(answer),
  report: () => report.value,
  peerRestarted: async () => null,
  drills,
});
await new Promise((resolve) => signal.addEventListener("abort", resolve));
