// Explains why a replicated claim stays pending in a namespace that has no site on this node.
import { startInformer } from "../informer.ts";
import { startKubernetesEventRecorder } from "../traffic/event-recorder.ts";
import type { DriverContext } from "./cluster-writer.ts";
import { unlistedEvents } from "./decide-claims.ts";
import { REPLICATED_CLASS } from "./names.ts";
import { summariseClaim } from "./summaries.ts";

export interface UnplannedClaims extends AsyncDisposable {
  report(siteNamespaces: readonly string[]): void;
}

export function watchUnplannedClaims({ api, clock, log }: DriverContext): UnplannedClaims {
  const stack = new AsyncDisposableStack();
  // A site on another node may have recorded a more exact cause, which this event must not replace.
  const events = stack.use(
    startKubernetesEventRecorder({ api, clock, log, namePrefix: "outlast-unplanned" }),
  );
  const claims = stack.use(
    startInformer({
      api,
      clock,
      log,
      kind: "PersistentVolumeClaim",
      namespace: null,
      selector: "",
      onChange: () => undefined,
      reduce(object) {
        const claim = summariseClaim(object);
        return claim.storageClassName === REPLICATED_CLASS ? claim : null;
      },
    }),
  );
  return {
    report(siteNamespaces) {
      const others = [...claims.objects.values()].filter(
        ({ namespace }) => !siteNamespaces.includes(namespace),
      );
      events.record(unlistedEvents(others, clock.wall()));
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
