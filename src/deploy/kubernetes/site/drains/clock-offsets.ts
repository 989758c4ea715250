// Compares this process's clock with those of a plan's agents, by the Date header that every HTTP response has.
import { AGENT_ROUTES } from "../../../../core/api/agent-routes.ts";
import type { Plan } from "../../../../core/plan/plan.ts";
import { agentUrl } from "../../../../failover/client/call-agent.ts";
import { requestComponent } from "../../../../platform/protocols/http/client.ts";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";
import type { ClockOffset } from "./turns.ts";

const TIMEOUT_MS = 2_000;
/** The header is truncated to whole seconds. */
const RESOLUTION_MS = 1_000;

export const queryClockOffsets = (
  { sites }: Pick<Plan, "sites">,
  clock: Pick<Clock, "wall">,
  signal: AbortSignal,
): Promise<readonly ClockOffset[]> =>
  Promise.all(
    sites.map(async (site) => {
      const sentMs = Date.parse(clock.wall());
      const response = await withTimeout(
        TIMEOUT_MS,
        signal,
        (timeoutSignal) =>
          requestComponent(agentUrl(site) + AGENT_ROUTES.ready.path, { signal: timeoutSignal }),
        // oxlint-disable-next-line outlast/no-discarded-error -- The workload's status reports why an agent does not respond.
      ).catch(() => null);
      const dateMs = Date.parse(response?.headers.date ?? "");
      const offsetMs = Math.max(0, sentMs - RESOLUTION_MS - dateMs, dateMs - Date.parse(clock.wall()));
      return { site: site.name, offsetMs: Number.isNaN(dateMs) ? null : offsetMs };
    }),
  );
