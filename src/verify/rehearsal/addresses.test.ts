import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { OutlastError } from "../../core/outcome.ts";
import { type AddressPlan, planAddresses } from "./addresses.ts";

const hosts = fc.uniqueArray(
  fc.constantFrom("a", "b.example.com", "c", "localhost", "127.0.0.1", "10.0.0.1", "10.0.0.2"),
  { maxLength: 3 },
);
const databases = fc
  .array(fc.record({ hosts, port: fc.constantFrom(5432, 5433), engine: fc.constant("postgresql") }), {
    maxLength: 4,
  })
  .map((all) => all.map((each, index) => ({ ...each, name: `db${index}` })));

test("every host and port leads to the database that lists it, and to no other", () => {
  let accepted = 0;
  fc.assert(
    fc.property(databases, hosts, (claims, serviceHosts) => {
      let plan: AddressPlan;
      try {
        plan = planAddresses(claims, [{ name: "web", hosts: serviceHosts }]);
      } catch (cause) {
        assert.ok(cause instanceof OutlastError && claims.length > 1);
        return;
      }
      accepted += 1;
      for (const claim of claims)
        for (const host of claim.hosts) {
          const address = plan.names[host] ?? host;
          const listeners: unknown[] = claims.filter(
            ({ name, port }) => port === claim.port && plan.databases[name]?.addresses.includes(address),
          );
          assert.deepEqual(listeners, [claim]);
          assert.ok(address.startsWith("127.") || plan.addresses.includes(address));
        }
      const withSocket = Object.values(plan.databases).filter(({ hasDefaultSocket }) => hasDefaultSocket);
      assert.equal(withSocket.length, Math.min(1, claims.length));
    }),
    { numRuns: 500 },
  );
  assert.ok(accepted > 200);
});
