// Tracks the last known value of each account, which a purchase uses as its expected value. After a purchase is refused
// because of a concurrent one, the account is read again first.
import { afterPurchase, OPENING_VALUE } from "../../core/drill-accounts.ts";
import type { LoadRequest } from "./client-profile.ts";

export interface KnownBalances {
  /** Returns the request to send for a purchase. */
  request(key: string, buyer: string): LoadRequest;
  record(request: LoadRequest, output: unknown): void;
}

/** Memory use is bounded by the number of accounts. */
export function knownBalances(mayPurchase = () => true): KnownBalances {
  const balances = new Map<string, string>();
  const staleKeys = new Set<string>();
  return {
    request(key, buyer) {
      const from = balances.get(key) ?? OPENING_VALUE;
      const to = staleKeys.has(key) || !mayPurchase() ? null : afterPurchase(from, buyer);
      return to === null ? { op: "read", key } : { op: "cas", key, from, to };
    },
    record(request, output) {
      if (request.op === "read" && typeof output === "string") {
        balances.set(request.key, output);
        staleKeys.delete(request.key);
      } else if (request.op === "cas" && output === true) balances.set(request.key, request.to);
      else if (request.op === "cas") staleKeys.add(request.key);
    },
  };
}
