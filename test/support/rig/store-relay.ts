// Lets a rig query a site's store member, which admits only the sites, through a relay inside that site.
import { once } from "node:events";
import { PORTS } from "../../../src/core/plan/plan.ts";
import { startProcess } from "../../../src/platform/runtime/process.ts";
import { rigAddressOf, type RigSiteName } from "./sites.ts";

const RELAY = `const net = require("node:net"), host = process.argv[1];
const server = net.createServer((client) =>
  require("node:stream").pipeline(client, net.connect(${PORTS.storeClient}, host), client, () => {}));
server.listen(0, host, () => console.log(server.address().port));`;

/** The relay listens at the site's address. */
export async function startStoreRelay(
  site: RigSiteName,
): Promise<AsyncDisposable & { readonly port: number }> {
  const argv = ["ip", "netns", "exec", site, process.execPath, "-e", RELAY, rigAddressOf(site)];
  const relay = await startProcess(argv, { stdio: ["ignore", "pipe", "inherit"] });
  const { stdout } = relay.process;
  if (stdout === null) throw new RangeError("the relay has no output");
  const [port] = await once(stdout, "data", { signal: AbortSignal.timeout(30_000) });
  return { port: Number(String(port)), [Symbol.asyncDispose]: () => relay.stop(0) };
}
