// Checks the DNS server's properties for the suite's seed. OUTLAST_TEST_SEED chooses another.
import { test } from "node:test";
import { DNS_PROPERTIES } from "./dns-properties.ts";

for (const [name, holds] of Object.entries(DNS_PROPERTIES)) test(name, () => holds({ numRuns: 1_000 }));
