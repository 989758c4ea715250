// Keeps each site's requests on that site's own server. A proxy or a DNS name that moves clients to another site would
// hide a partition, so a server belongs to the first site at which it is seen, and no other site may use it.
import { done, type Failure, type Outcome } from "../../../../core/outcome.ts";
import type { SiteConnection, SiteTarget } from "../../../../engines/contracts/site-target.ts";
import { failureOutcome } from "../../../../engines/shared/failures.ts";
import { withTimeout } from "../../../../platform/runtime/with-timeout.ts";

export interface Site {
  readonly name: string;
  readonly target: SiteTarget;
}

/** The limit for a request that is not a client's. */
export const SITE_REQUEST_MS = 10_000;

/** Returns the sites with connections that refuse another site's server. Each refusal is also passed to `onShared`. */
export function pinToOwnServers(sites: readonly Site[], onShared: (failure: Failure) => void): Site[] {
  const ownerByServerId = new Map<string, string>();
  return sites.map(({ name, target }) => {
    function claim(serverId: string): Outcome {
      const owner = ownerByServerId.get(serverId) ?? name;
      ownerByServerId.set(serverId, owner);
      if (owner === name) return done(undefined);
      const failure: Failure = {
        code: "SITES_SHARE_SERVER",
        definite: true,
        what: `the URLs of ${owner} and ${name} led to the same server`,
        where: target.displayUrl,
        next: "give each site the address of its own server, not that of a load balancer or a name that fails over",
      };
      onShared(failure);
      return failureOutcome(failure);
    }
    async function connect(signal: AbortSignal): Promise<Outcome<SiteConnection>> {
      const opened = await target.connect(signal);
      if (opened.kind !== "done") return opened;
      const connection = opened.value;
      const serverId = await connection.serverId(signal);
      const claimed = serverId.kind === "done" ? claim(serverId.value) : serverId;
      if (claimed.kind !== "done") {
        connection.end();
        return failureOutcome(claimed.failure, true);
      }
      // A pooler can change the server behind an open connection.
      const snapshot: SiteConnection["snapshot"] = async (readSignal) => {
        const read = await connection.snapshot(readSignal);
        const confirmed = read.kind === "done" ? claim(read.value.serverId) : read;
        return confirmed.kind === "done" ? read : confirmed;
      };
      return done({ ...connection, snapshot });
    }
    return { name, target: { ...target, connect } };
  });
}

/** One connection to a site, for requests that are sent one at a time. It is replaced after a failure. */
export interface SiteSession extends Disposable {
  run<T>(
    request: (connection: SiteConnection, signal: AbortSignal) => Promise<Outcome<T>>,
    signal: AbortSignal,
  ): Promise<Outcome<T>>;
}

export function siteSession({ target }: Site, requestMs = SITE_REQUEST_MS): SiteSession {
  let connection: SiteConnection | null = null;
  const close = () => {
    connection?.end();
    connection = null;
  };
  return {
    async run(request, signal) {
      // A login may take longer than `requestMs`, and the site would then never be read.
      const opened =
        connection === null
          ? await withTimeout(SITE_REQUEST_MS, signal, (bounded) => target.connect(bounded))
          : done(connection);
      if (opened.kind !== "done") return opened;
      connection = opened.value;
      const outcome = await withTimeout(requestMs, signal, (bounded) => request(opened.value, bounded));
      if (outcome.kind !== "done") close();
      return outcome;
    },
    [Symbol.dispose]: close,
  };
}
