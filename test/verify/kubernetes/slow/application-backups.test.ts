// A team with the role `edit` backs up an application's claims, moves it to a second cluster, and moves it back.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { applicationBackupManifests } from "../../../../src/deploy/kubernetes/application-backups/manifests.ts";
import { runCommand } from "../../../../src/platform/runtime/process.ts";
import { LAB_DIRECTORY } from "../../../../src/verify/lab/disks/disks.ts";
import { commandOnLabHost } from "../../../../src/verify/sessions/running-lab.ts";
import { BACKUP_SECRET_DIRECTORY } from "../../../../src/verify/sites/kubernetes/backup-server.ts";
import { eventually } from "../../../support/until.ts";
import { type BareClusters, startBareClusters } from "../bare-clusters.ts";
import { CHECK_SHOP, claim, PAUSE_UPLOADS, shop, wiki } from "../claims/shop.ts";
import { KEPT_LOGS } from "../cluster-access.ts";

const CONTROLLER = "outlast-application-backups";
const BACKUP = "applicationbackup/shop";
const ODD_FILES = `mkdir /uploads/odd; cd /uploads/odd; echo a >"$(printf 'a\\377 b')"; echo b >b; ln b hard; ln -s /nowhere soft; chmod 4510 b; chmod 500 .`;
const LIST_ODD_FILES = "find /uploads/odd -printf '%p %U %G %m %n %l %T@\\n' | sort";

const resource = (kind: string, name: string, spec: object) => ({
  apiVersion: "outlast.dev/v1alpha1",
  kind,
  metadata: { name },
  spec,
});

async function openTeam(clusters: BareClusters, site: string, namespace: string, level = "restricted") {
  const admin = (args: string) => clusters.kubectl(site, ...args.split(" "));
  await admin(`create namespace ${namespace}`);
  await admin(`label namespace ${namespace} pod-security.kubernetes.io/enforce=${level}`);
  await admin(`create rolebinding team --clusterrole=edit --user=team -n=${namespace}`);
  async function run(args: readonly string[], input = "") {
    const argv = await commandOnLabHost(clusters.lab, site, [
      "kubectl",
      "--as=team",
      `-n=${namespace}`,
      ...args,
    ]);
    const { code, stdout, stderr } = await runCommand(argv, { input, timeoutMs: 120_000 });
    assert.equal(code, 0, stderr);
    return stdout.trim();
  }
  const kubectl = (args: string) => run(args.split(" "));
  const apply = (...items: object[]) =>
    run(["apply", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  function shows(object: string, pattern: RegExp) {
    console.error(`${new Date().toISOString()} ${site}/${namespace} ${object} ${pattern}`);
    const matching = async () => {
      const text = await kubectl(`get ${object} -o=wide --no-headers`);
      assert.match(text, pattern);
      return text;
    };
    return eventually(`${object} shows ${pattern}`, 150_000, matching, 2_000);
  }
  const secret = (name: string) =>
    readFile(clusters.lab.pathOf(join(LAB_DIRECTORY, BACKUP_SECRET_DIRECTORY, name)), "utf8");
  const stringData = {
    password: "secret",
    "ssh-privatekey": await secret("ssh-privatekey"),
    known_hosts: await secret("known_hosts"),
  };
  await apply({ apiVersion: "v1", kind: "Secret", metadata: { name: "vault" }, stringData });
  const spec = {
    selector: { matchLabels: { app: "shop" } },
    repository: `sftp:vault@${stringData.known_hosts.split(" ")[0]}:/repository/`,
    secretName: "vault",
    every: "1h",
    rpo: "2h",
    keep: { last: 2, days: 0 },
    scaleDown: { limit: "5m" },
    job: { runAsUser: level === "restricted" ? 7400 : 0 },
  };
  let triggers = 0;
  return {
    kubectl,
    apply,
    shows,
    enable: () =>
      admin(
        `create rolebinding backups --clusterrole=${CONTROLLER} --serviceaccount=outlast-system:${CONTROLLER} -n=${namespace}`,
      ),
    protect: (change: object = {}, name = "shop") =>
      apply(resource("ApplicationBackup", name, { ...spec, repository: spec.repository + name, ...change })),
    inPod: (script: string) => run(["exec", "shop-0", "-c=uploader", "--", "sh", "-ec", script]),
    status: async () => JSON.parse(await kubectl(`get ${BACKUP} -o=json`)).status,
    trigger: () => kubectl(`annotate --overwrite ${BACKUP} outlast.dev/backup-now=${(triggers += 1)}`),
    async request(name: string, options: object = {}) {
      await apply(resource("ApplicationRestoreRequest", name, { application: "shop", ...options }));
      const offer = await shows(`applicationrestorerequest/${name}`, /Pending|Failed/);
      const confirmation = /kubectl (annotate \S+ \S+ \S+)/.exec(offer)?.[1];
      if (confirmation !== undefined) await kubectl(confirmation);
      return () => shows(`applicationrestorerequest/${name}`, /Succeeded|Failed|Unknown/);
    },
    /** The site's PID namespace contains only its own cluster. */
    async kill(process: "controller" | "job", signal = "KILL") {
      const argv = await commandOnLabHost(clusters.lab, site, [
        "pkill",
        `-${signal}`,
        "-f",
        `main.js application-backup[s] ${process}`,
      ]);
      await eventually(
        `the ${process} gets SIG${signal}`,
        60_000,
        async () => (await runCommand(argv)).code === 0,
        200,
      );
    },
  };
}

test("an application's claims move between clusters through their backups", { timeout: 2_400_000 }, async ({
  signal,
}) => {
  const system = { apiVersion: "v1", kind: "Namespace", metadata: { name: "outlast-system" } };
  await using clusters = await startBareClusters({
    signal,
    sites: ["paris", "frankfurt"],
    hasBackupServer: true,
    manifests: (_cluster, image) => [system, ...applicationBackupManifests(image)],
  });
  await using _logs = {
    [Symbol.asyncDispose]: async () => (KEPT_LOGS === undefined ? undefined : clusters.describe(KEPT_LOGS)),
  };
  const manifests = shop(clusters.image);
  const paris = await openTeam(clusters, "paris", "shop");
  const frankfurt = await openTeam(clusters, "frankfurt", "shop");
  await paris.apply(...manifests, claim("forgotten", {}));
  await paris.shows("pod/shop-0", /2\/2/);
  const oddFiles = await paris.inPod(`${ODD_FILES}; ${LIST_ODD_FILES}`);
  await paris.protect();
  await paris.shows(BACKUP, /False +NamespaceNotEnabled/);
  await paris.enable();

  // The controller dies while the application is scaled down.
  await paris.shows(BACKUP, /copy/);
  await paris.kill("controller");
  await paris.shows("pod/shop-0", /2\/2/);
  await paris.shows(BACKUP, /False +Interrupted/);
  assert.equal((await paris.status()).latestBackup, undefined);
  const lastRow = await paris.inPod("psql -Atc 'select max(name) from uploads'");
  await paris.trigger();
  await paris.shows(BACKUP, /False +ClaimsNotSelected.*forgotten/);
  await paris.kubectl("delete pvc/forgotten");
  await paris.shows(BACKUP, /True +ApplicationConsistent/);
  assert.equal((await paris.status()).recentBackups.length, 1);
  async function assertRestored(team: typeof paris) {
    assert.equal(await team.inPod(`${CHECK_SHOP}; ${LIST_ODD_FILES}`), oddFiles);
    assert.equal(await team.inPod(`psql -Atc "select name from uploads where name = '${lastRow}'"`), lastRow);
    await team.shows(BACKUP, /True/);
    await team.shows("jobs", /^$/);
  }

  // The manifests come before the restore, whose Job and controller both die.
  await frankfurt.enable();
  await frankfurt.protect();
  await frankfurt.shows(BACKUP, /False +Standby/);
  await assert.rejects(frankfurt.apply(...manifests), /must not be created empty/);
  await frankfurt.shows("events", /data-shop-0.*must not be created empty/);
  const failover = await frankfurt.request("failover");
  await frankfurt.shows(BACKUP, /stage/);
  await frankfurt.kill("job");
  await frankfurt.shows(BACKUP, /install/);
  await frankfurt.kill("controller");
  await frankfurt.kubectl("scale statefulset/shop --replicas=1");
  await frankfurt.shows("events", /has not finished restoring/);
  assert.match(await failover(), /Succeeded.*ready: StatefulSet shop/);
  await frankfurt.apply(...manifests);
  await assertRestored(frankfurt);

  // The first cluster takes no more backups, and keeps its data unless the request says otherwise.
  await frankfurt.inPod("touch /uploads/frankfurt");
  await Promise.all([frankfurt.trigger(), paris.trigger()]);
  await paris.shows(BACKUP, /False +ForeignClaims/);
  await paris.inPod("touch /uploads/paris");
  await frankfurt.shows(BACKUP, /commit/);
  await frankfurt.shows("jobs", /^$/);
  assert.match(await (await paris.request("careless"))(), /Failed +ClaimsInUse/);
  assert.match(await (await paris.request("failback", { overwrite: true }))(), /Succeeded/);
  await paris.inPod("test -e /uploads/frankfurt; test ! -e /uploads/paris");
  await assertRestored(paris);

  // The restore comes before the manifests, and its Jobs run as root.
  const fresh = await openTeam(clusters, "frankfurt", "fresh", "baseline");
  await fresh.enable();
  await fresh.protect();
  assert.match(await (await fresh.request("first"))(), /Succeeded +ClaimsRestored/);
  await fresh.apply(...manifests);
  await fresh.shows("pod/shop-0", /2\/2/);
  await assertRestored(fresh);

  // A freeze ends without the controller, and a hook that fails leaves nothing frozen.
  const withHook = (limit: string, change: object = {}) =>
    fresh.protect({ scaleDown: undefined, hooks: { limit, commands: [{ ...PAUSE_UPLOADS, ...change }] } });
  const untilInPod = (script: string) => eventually(script, 90_000, () => fresh.inPod(script), 500);
  await withHook("15s", { freeze: `${PAUSE_UPLOADS.freeze}; sleep 5` });
  await untilInPod("test -e /socket/pause");
  await fresh.kill("controller", "STOP");
  await fresh.inPod("test -e /socket/pause");
  await untilInPod("test ! -e /socket/pause");
  await fresh.kill("controller", "CONT");
  await fresh.shows(BACKUP, /False +(HookFailed|DowntimeLimit)/);
  await withHook("5m", { freeze: "touch /socket/pause; echo no such table; false" });
  await fresh.shows(BACKUP, /False +HookFailed.*no such table/);
  await untilInPod("test ! -e /socket/pause");
  await withHook("5m");
  await fresh.apply(...wiki(clusters.image));
  await fresh.shows("deployment/wiki", /1\/1/);
  await fresh.kubectl("exec deployment/wiki -- install -o 33 -g 44 -m 2750 /etc/passwd /pages/home");
  await fresh.protect(
    { selector: { matchLabels: { app: "wiki" } }, scaleDown: undefined, after: [{ name: "shop" }] },
    "wiki",
  );
  await fresh.shows(BACKUP, /True +ApplicationConsistent/);
  await fresh.inPod("test ! -e /socket/pause");
  await fresh.shows("applicationbackup/wiki", /True +LiveFiles/);

  // An application starts only after the one that it needs.
  await fresh.kubectl("scale statefulset/shop --replicas=0");
  const dependent = await fresh.request("wiki", { application: "wiki", overwrite: true });
  await fresh.shows("applicationrestorerequest/wiki", /waiting for ApplicationBackup shop/);
  await fresh.shows("deployment/wiki", /0\/0/);
  await fresh.kubectl("scale statefulset/shop --replicas=1");
  assert.match(await dependent(), /Succeeded.*Deployment wiki/);
  assert.match(await fresh.kubectl("get pod/shop-0"), /2\/2/);
  assert.equal(await fresh.kubectl("exec deployment/wiki -- stat -c %u:%g:%a /pages/home"), "33:44:2750");

  // One claim loses its files, and is restored alone.
  await fresh.inPod("touch /data/newer");
  await fresh.inPod("chmod u+w /uploads/odd; rm -r /uploads/odd");
  assert.match(await (await fresh.request("one", { claims: ["uploads"], overwrite: true }))(), /Succeeded/);
  assert.equal(await fresh.inPod(`test -e /data/newer; ${LIST_ODD_FILES}`), oddFiles);
});
