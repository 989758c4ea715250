// A client that connects anew for each operation: what any process that starts, retries or runs behind a web server has. It
// meets a failover with nothing in its hands that could hold it up, so the headline counts it.
import type { Target } from "../../engines/contract.ts";
import type { Clock } from "../../runtime/clock.ts";
import type { ClientProfile } from "../client.ts";
import { connectFailure, targetResult } from "../target-result.ts";
import { untilDeadline } from "../until-deadline.ts";

export function startNewConnections(target: Target, clock: Clock): ClientProfile {
  return {
    async send(request, deadlineAtMs) {
      using patience = untilDeadline(clock, deadlineAtMs);
      const opened = await target.connect(patience.signal);
      if (opened.kind !== "done") return connectFailure(opened.failure, patience.signal.aborted);
      const told = await opened.value.send(request, patience.signal);
      opened.value.end();
      return targetResult(request, told);
    },
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}
