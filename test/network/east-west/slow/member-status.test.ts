// Runs `outlast eastwest status` against the two sites of a real tunnel, without a database. Each site has a private
// network namespace. Needs root.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { provideTunnelTools } from "../../../../src/network/east-west/device/tools.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../../../src/platform/runtime/process.ts";
import { privateNamespaces } from "../../../support/private-namespaces.ts";

const directory = await mkdtemp(join(tmpdir(), "outlast-member-status-"));
after(() => removeTree(directory));

const PLAN = `apiVersion: outlast.dev/v1alpha1
kind: RecoveryPlan
metadata: { name: ledger }
spec:
  eastWest: { tunnel: wireguard, hosts: [{ name: admin }] }
  sites:
    - { name: paris, region: eu, endpoint: "192.0.2.10:7420" }
    - { name: frankfurt, region: eu, endpoint: "192.0.2.20:7420" }
  links: [{ between: [paris, frankfurt], roundTrip: 10ms }]
  workload: { engine: postgresql, version: "17" }
  strategy: { kind: transaction-replication, mode: asynchronous, trigger: human }
  objectives: [{ survive: site, rto: 1h, rpo: 1h }]
  balancer: { hostname: ledger.example.test }
`;

const OUTLAST = outlastCommand()
  .map((word) => `'${word}'`)
  .join(" ");

/** Runs at paris, while frankfurt acts as a pod. `expect PLAN CODE PATTERN` repeats the status until both match. */
const SCRIPT = `
  unset KUBERNETES_SERVICE_HOST
  mount -t tmpfs tmpfs /run
  ip link set lo up
  unshare --net sleep 600 & frankfurt=$!
  while [ "$(readlink /proc/$frankfurt/ns/net)" = "$(readlink /proc/$$/ns/net)" ]; do sleep 0.05; done
  at_frankfurt="nsenter --net=/proc/$frankfurt/ns/net"
  ip link add eth0 type veth peer name eth0 netns $frankfurt
  ip address add 192.0.2.10/24 dev eth0; ip link set eth0 up
  $at_frankfurt sh -ec 'ip link set lo up; ip address add 192.0.2.20/24 dev eth0; ip link set eth0 up'
  expect() {
    deadline=$(($(date +%s) + 60))
    while [ $(date +%s) -lt $deadline ]; do
      code=0; ${OUTLAST} eastwest status -f $1 --state paris > status.txt 2>&1 || code=$?
      [ $code = $2 ] && grep -Eq "$3" status.txt && return
    done
    echo "expected exit code $2 and $3, but got $code"; cat status.txt; exit 1
  }
  ${OUTLAST} eastwest init --secret-file secret
  cp secret mounted; chmod 440 mounted
  # As under systemd, root cannot read another user's file.
  setpriv --bounding-set -dac_override,-dac_read_search \\
    ${OUTLAST} eastwest run -f plan.yaml --member paris --state paris --secret-file secret > paris.log 2>&1 &
  KUBERNETES_SERVICE_HOST=192.0.2.20 $at_frankfurt ${OUTLAST} eastwest run -f plan.yaml --member frankfurt \\
    --state frankfurt --secret-file mounted > frankfurt.log &
  expect plan.yaml 0 'healthy, 1 of 1 links up'
  expect moved.yaml 1 'paris, frankfurt: .*frankfurt is 192.0.2.20:7420 instead of 192.0.2.21:7420 .EAST_WEST_PLAN_DIFFERS'
  chmod 644 secret
  expect plan.yaml 1 'on paris: .*mode 644 .TUNNEL_SECRET_INVALID'
  chmod 600 secret; chown 1000 secret
  timeout 60 sh -c 'until grep -q EACCES paris.log; do sleep 0.2; done'
  expect plan.yaml 1 'on paris: .*owner 1000 .*TUNNEL_SECRET_INVALID'
  chown 0 secret
  expect plan.yaml 0 'healthy, 1 of 1 links up'
  unshare --net sleep 600 & admin=$!
  while [ "$(readlink /proc/$admin/ns/net)" = "$(readlink /proc/$$/ns/net)" ]; do sleep 0.05; done
  at_admin="nsenter --net=/proc/$admin/ns/net"
  ip link add eth1 type veth peer name eth0 netns $admin
  ip address add 198.51.100.10/24 dev eth1; ip link set eth1 up
  $at_admin sh -ec 'ip link set lo up; ip address add 198.51.100.30/24 dev eth0; ip link set eth0 up; ip route add default via 198.51.100.10'
  cp secret copied
  $at_admin ${OUTLAST} eastwest run -f plan.yaml --member host/admin --state admin --secret-file copied > admin.log & host=$!
  expect plan.yaml 1 'admin .* active'
  chmod 644 copied
  expect plan.yaml 1 'on host/admin: .*mode 644 .TUNNEL_SECRET_INVALID'
  ${OUTLAST} status -f plan.yaml -o json | grep 'tunnel of host/admin: .*mode 644'
  kill $host; wait $host
  ${OUTLAST} status -f plan.yaml -o json > status.json || grep -q '"problems"' status.json
  if grep 'tunnel of host/admin' status.json; then exit 1; fi
  ${OUTLAST} eastwest init --secret-file new; mv new secret
  expect plan.yaml 1 'remedy: if frankfurt is being locked out, do not give it the secret'`;

test("status reports an outdated endpoint, a secret that is exposed on a site or a host, and a locked-out member", async () => {
  const tools = await provideTunnelTools(["wg", "wireguard-go"], AbortSignal.timeout(300_000));
  await writeFile(join(directory, "plan.yaml"), PLAN);
  await writeFile(join(directory, "moved.yaml"), PLAN.replace("192.0.2.20", "192.0.2.21"));
  const { env, unshare } = await privateNamespaces(false);
  const { code, stdout, stderr } = await runCommand([...unshare, "sh", "-ec", SCRIPT], {
    cwd: directory,
    env: { PATH: [...Object.values(tools).map(dirname), env.PATH].join(":") },
    timeoutMs: 400_000,
  });
  assert.equal(code, 0, stdout + stderr);
});
