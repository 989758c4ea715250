// Provides etcd before a test run. Compiling it beside other tests can take longer than the first test that needs it may.
import { etcdEngine } from "../src/engines/etcd/engine.ts";
import { etcdProvisioningOptions } from "../src/platform/runtime/directories.ts";
import { progress } from "../test/support/provisioning.ts";

const PROVIDED_WITHIN_MS = 900_000;

/** A failure does not end the run, because most tests need no etcd. */
export async function provideEtcdForTests(): Promise<void> {
  const engine = etcdEngine({ ...etcdProvisioningOptions(), progress });
  const outcome = await engine.provision(null, AbortSignal.timeout(PROVIDED_WITHIN_MS));
  if (outcome.kind !== "done") progress(`the tests that need etcd will fail: ${outcome.failure.what}`);
}
