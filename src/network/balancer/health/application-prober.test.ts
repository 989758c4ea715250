import assert from "node:assert/strict";
import { test } from "node:test";
import { inRoutableFamilies } from "./application-prober.ts";

test("only the addresses of a family without any route are left unprobed", async () => {
  const addresses = ["192.0.2.1", "192.0.2.2", "2001:db8::1"];
  const hasRoute = async (address: string) => address === "192.0.2.1";
  assert.deepEqual(await inRoutableFamilies(addresses, hasRoute), ["192.0.2.1", "192.0.2.2"]);
  assert.deepEqual(await inRoutableFamilies(["lb.example.test"], hasRoute), ["lb.example.test"]);
});
