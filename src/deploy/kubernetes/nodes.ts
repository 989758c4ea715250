// Maps addresses to nodes. Nodes are numerous and change often, so they are listed periodically instead of watched.
import * as z from "zod";
import type { Clock } from "../../platform/runtime/clock.ts";
import { type KubernetesResponse, type KubernetesClient, resourcePath } from "./api-client.ts";
import { apiErrorCondition } from "./api-errors.ts";
import type { ConditionState } from "./kubernetes-object.ts";

const nodes = z.object({
  metadata: z.object({ continue: z.string().default("") }),
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string() }),
      status: z.object({ addresses: z.array(z.object({ address: z.string() })).default([]) }).prefault({}),
    }),
  ),
});

const REFRESH_MS = 30_000;
const PAGE_SIZE = 500;
const PAGES_MAX = 40;

/** Returns a map from address to node name, or the reason why the nodes cannot be listed. */
export type NodesByAddress = (signal: AbortSignal) => Promise<ReadonlyMap<string, string> | ConditionState>;

export function nodesByAddress(api: KubernetesClient, clock: Clock): NodesByAddress {
  let names: ReadonlyMap<string, string> | ConditionState = new Map();
  let readMs = Number.NEGATIVE_INFINITY;

  async function read(signal: AbortSignal): Promise<KubernetesResponse | null> {
    const nodeByAddress = new Map<string, string>();
    let next = "";
    for (let pages = 0; pages < PAGES_MAX; pages += 1) {
      const response = await api.get(`${resourcePath("Node", null)}?limit=${PAGE_SIZE}${next}`, signal);
      if (response.status !== 200) return response;
      const { items, metadata } = nodes.parse(response.body);
      for (const { metadata, status } of items)
        for (const { address } of status.addresses) nodeByAddress.set(address, metadata.name);
      if (metadata.continue === "") break;
      next = `&continue=${encodeURIComponent(metadata.continue)}`;
    }
    names = nodeByAddress;
    readMs = clock.nowMs();
    return null;
  }

  return async (signal) => {
    if (clock.nowMs() - readMs > REFRESH_MS) {
      const errorResponse = await read(signal);
      if (errorResponse === null) return names;
      const problem = apiErrorCondition("listing the cluster's nodes", errorResponse);
      // Only the host network comes with this right, so a refusal is usual, and is kept like a list.
      if (problem.reason === "Forbidden") [names, readMs] = [problem, clock.nowMs()];
      return problem;
    }
    return names;
  };
}
