// The store's copy of the sites' password, at a site that uses only TLS.
import assert from "node:assert/strict";
import { test } from "node:test";
import { done } from "../../../src/core/outcome.ts";
import { newExposedPasswordCheck } from "../../../src/failover/agent/store/engine-password.ts";
import { definiteFailure } from "../../../src/engines/shared/failures.ts";
import {
  newJoinToken,
  parseJoinToken,
  setOwnJoinToken,
} from "../../../src/platform/certificates/join-token.ts";
import { setTlsStage } from "../../../src/platform/certificates/tls-identity.ts";

test("a password that the change to TLS left in the store makes the health unknown, until it is rotated", async () => {
  let value: string | null = "a password of release 0.1.0";
  const check = newExposedPasswordCheck(
    {
      readKeys: async () =>
        value === null
          ? definiteFailure("NO_CONNECTION", "the store is down", "the store", "start it")
          : done({
              storeId: "store",
              revision: 1,
              entries: [{ key: "engine/password", value, revision: 1 }],
            }),
    },
    true,
  );
  const found = async () =>
    (await check(new AbortController().signal)).map(({ code, severity }) => [code, severity]);
  const token = parseJoinToken(newJoinToken("shop"), "shop", "the test");
  assert.ok(token.kind === "site");

  setTlsStage("secured");
  assert.deepEqual(await found(), [], "with certificates of its own, a workload has no nonce");
  setOwnJoinToken(token);
  setTlsStage("require");
  assert.deepEqual(await found(), [], "'outlast secure' has yet to replace it");
  setTlsStage("secured");
  assert.deepEqual(await found(), [["PASSWORD_EXPOSED", "unknown"]]);
  value = null;
  assert.deepEqual(await found(), [["PASSWORD_EXPOSED", "unknown"]]);
  value = "nonce:fingerprint:random";
  assert.deepEqual(await found(), []);
});
