import assert from "node:assert/strict";
import { test } from "node:test";
import { upstreamHosts } from "./former-slot.ts";

test("the upstream's hosts are read as libpq reads them", () => {
  const cases = {
    "user=copier passfile='/var/lib/postgresql/.pgpass' host='db 1' port=5432": ["db 1"],
    "host=a,b user=copier": ["a", "b"],
    "host=a hostaddr=192.0.2.1": ["192.0.2.1"],
    "host=a host=b hostaddr=''": ["b"],
    "postgresql://copier@[2001:db8::1]:5432,b/postgres": ["2001:db8::1", "b"],
    "service=primary": [],
    "host='unclosed": [],
  };
  for (const [conninfo, hosts] of Object.entries(cases))
    assert.deepEqual(upstreamHosts(conninfo), hosts, conninfo);
});
