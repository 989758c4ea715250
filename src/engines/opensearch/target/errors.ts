// Classifies the errors of OpenSearch and Elasticsearch according to whether a write certainly had no effect. Pure.
//
// The coordinating node sends a write again if it loses its connection to the primary, or if the primary changes
// (ReroutePhase in TransportReplicationAction). An error from the routing phase or later, such as
// unavailable_shards_exception, cluster_block_exception or a rejection with status 429, can therefore follow an attempt
// that was applied. Only the errors raised before that phase are definite.
import * as z from "zod";
import { externalCode, type Outcome } from "../../../core/outcome.ts";
import { failureOutcome } from "../../shared/failures.ts";
import { type ApiResponse, parseJsonAs } from "../../shared/http-api.ts";
import { type SearchFlavour, VARIABLE_PREFIX } from "./connection-config.ts";
import { INDEX_PREFIX } from "./names.ts";

const ERROR = z.object({
  error: z.object({ type: z.string().regex(/^\w+$/), reason: z.string().nullish() }),
});

/** The HTTP layer, the security plugin or a proxy rejected the request itself. */
const REJECTED: ReadonlySet<number> = new Set([400, 401, 403, 405, 406, 413]);

const GRANT: Readonly<Record<SearchFlavour, string>> = {
  opensearch: `PUT _plugins/_security/api/roles/outlast {"cluster_permissions":["cluster_monitor","indices:data/write/bulk"],"index_permissions":[{"index_patterns":["${INDEX_PREFIX}*"],"allowed_actions":["indices_all"]}]}, then PUT _plugins/_security/api/rolesmapping/outlast {"users":["USER"]}`,
  elasticsearch: `PUT _security/role/outlast {"cluster":["monitor"],"indices":[{"names":["${INDEX_PREFIX}*"],"privileges":["all"]}]}, then add the role to the user or API key`,
};

export const CHECK_MANAGER =
  "check that a majority of the nodes that can be elected cluster manager (master) is running";
const CHECK_ALLOCATION = "ask the cluster why a shard copy is not active: GET _cluster/allocation/explain";

const HINTS: Readonly<Record<string, string>> = {
  cluster_block_exception:
    "check the disk watermarks and read-only settings, and that the cluster has a cluster manager (master)",
  cluster_manager_not_discovered_exception: CHECK_MANAGER,
  master_not_discovered_exception: CHECK_MANAGER,
  no_shard_available_action_exception: CHECK_ALLOCATION,
  unavailable_shards_exception: CHECK_ALLOCATION,
  index_not_found_exception:
    "check that the URL names the cluster on which the run started, and that its index was not deleted",
};

/** Returns the `type` of an error response, or null if the response has none. */
export const errorType = ({ text }: ApiResponse): string | null =>
  parseJsonAs(ERROR, text)?.error.type ?? null;

export function openSearchError(response: ApiResponse, flavour: SearchFlavour): Outcome<never> {
  const { status, text, quote, where, readOnly } = response;
  const { type = null, reason } = parseJsonAs(ERROR, text)?.error ?? {};
  const what =
    type === null ? `the server returned ${status}: ${quote(text)}` : `${type}: ${quote(reason ?? "")}`;
  const blocked = type === "cluster_block_exception";
  if (status === 403 && !blocked)
    return failureOutcome({
      code: "TARGET_RIGHT_MISSING",
      definite: true,
      what,
      where,
      next: `as an administrator, ${GRANT[flavour]}`,
    });
  const prefix = VARIABLE_PREFIX[flavour];
  return failureOutcome(
    {
      code: externalCode(`OPENSEARCH_${type?.replace(/_exception$/, "").toUpperCase() ?? status}`),
      definite: (REJECTED.has(status) && !blocked) || type === "index_not_found_exception",
      what,
      where,
      next:
        status === 401
          ? `specify a user in the URL and the password in ${prefix}_PASSWORD, or an API key in ${prefix}_API_KEY`
          : (HINTS[type ?? ""] ?? "check the node's log"),
    },
    readOnly,
  );
}
