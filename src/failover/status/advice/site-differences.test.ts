import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentStatus } from "../../../core/api/agent.ts";
import { siteDifferenceAdvice } from "./site-differences.ts";
import {
  etcdSiteResponse,
  silentResponse,
  siteResponse,
} from "../../../../test/failover/status/example-responses.ts";
import type { SiteResponse } from "../site-response.ts";

type Name = "paris" | "london";
type TextOrder = { database: string; provider: string; written: string; here: string | null };

function answer(name: Name, version: string, textOrder: readonly TextOrder[] = []): SiteResponse {
  const response = siteResponse(name);
  if (response.status.kind === "unknown") return response;
  const { member, ...status } = response.status.value;
  const { observed } = member;
  const value: AgentStatus = {
    ...status,
    engine: { ...status.engine, version },
    member: {
      ...member,
      observed:
        observed.kind === "known" ? { ...observed, value: { ...observed.value, textOrder } } : observed,
    },
  };
  return { ...response, status: { ...response.status, value } };
}

test("sites that differ only in minor version get no advice, nor does a silent one", () => {
  assert.deepEqual(
    siteDifferenceAdvice([answer("paris", "17.6"), answer("london", "17.10"), silentResponse("frankfurt")]),
    [],
  );
  assert.deepEqual(siteDifferenceAdvice([etcdSiteResponse("paris"), etcdSiteResponse("london")]), []);
});

test("different major versions are reported with their sites", () => {
  const [step, ...more] = siteDifferenceAdvice([answer("paris", "15.20"), answer("london", "17.10")]);
  assert.match(step ?? "", /^install the same major version .*\(15 at paris; 17 at london\)$/);
  assert.deepEqual(more, []);
});

test("a PostgreSQL built without the data's collation provider is reported", () => {
  const icu = { database: "shop", provider: "ICU", written: "153.120", here: null };
  assert.match(
    siteDifferenceAdvice([answer("london", "17.10", [icu])])[0] ?? "",
    /^install a PostgreSQL build with ICU support on london/,
  );
});
