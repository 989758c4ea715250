// Tests that a running server presents a certificate that was renewed on disk, and ignores a partially copied one.
import assert from "node:assert/strict";
import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect } from "node:tls";
import { certificateHolders } from "../../../src/platform/certificates/holders.ts";
import { ensureCertificates } from "../../../src/platform/certificates/ensure-certificates.ts";
import { loadTlsIdentity, reloadTlsIdentity } from "../../../src/platform/certificates/load-identity.ts";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { requestJsonBody } from "../../../src/platform/protocols/http/client.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import {
  clientTlsContext,
  componentUrl,
  reloadCertificateOnRenewal,
  serverTlsOptions,
} from "../../../src/platform/certificates/tls-identity.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-renewed-"));
after(() => removeTree(root));
const example = await loadPlan("examples/etcd.yaml");
const plan: Plan = {
  ...example,
  certificates: "required",
  sites: example.sites.map((site, at) => ({ ...site, address: `127.${NET}.65.${at + 1}` })),
};
const [paris] = certificateHolders(plan);
assert.ok(paris);
const host = paris.addresses[0] ?? "";
const make = (dueWithinDays: number) =>
  ensureCertificates({
    plan,
    directory: root,
    caDirectory: join(root, "authority"),
    days: 90,
    dueWithinDays,
    missingCaHint: null,
    withSharedCertificate: true,
    now: new Date(clock.wall()),
  });

test("a running server presents the renewed certificate on new connections", async () => {
  const logLines: string[] = [];
  const log = {
    info: (line: string) => void logLines.push(line),
    warning: (line: string) => void logLines.push(line),
  };
  await make(0);
  await loadTlsIdentity(plan, { certificates: root }, { site: paris.name }, clock);
  const server = createServer(serverTlsOptions() ?? {}, (_request, response) => response.end("{}"));
  reloadCertificateOnRenewal(server);
  await new Promise<void>((resolve) => server.listen(0, host, resolve));
  const { port } = server.address() as AddressInfo;
  const shown = () =>
    new Promise<string>((resolve, reject) => {
      const socket = connect({ host, port, secureContext: clientTlsContext() ?? undefined }, () => {
        resolve(socket.getPeerX509Certificate()?.serialNumber ?? "");
        socket.destroy();
      });
      socket.once("error", reject);
    });
  try {
    await using _reloader = reloadTlsIdentity(
      plan,
      { certificates: root },
      { site: paris.name },
      { clock, log },
      100,
    );
    const first = await shown();
    const file = join(root, paris.directory, "tls.crt");
    const original = await readFile(file, "utf8");
    await writeFile(file, original.slice(0, 200));
    await until("half a file is told", 5_000, async () => (logLines.length > 0 ? true : null));
    assert.match(logLines.join("\n"), /CERTIFICATE_UNREADABLE/);
    assert.equal(await shown(), first);
    await writeFile(file, original);
    await make(Number.POSITIVE_INFINITY);
    await until("the next one is shown", 5_000, async () => ((await shown()) === first ? null : true));
    assert.deepEqual(await requestJsonBody(`${componentUrl(host, port)}/`, AbortSignal.timeout(2_000)), {});
  } finally {
    server.closeAllConnections();
    server.close();
  }
});
