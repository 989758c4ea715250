// Acts as a team that has only the role `edit` in one namespace, and backs up its applications there.
import assert from "node:assert/strict";
import { mkdtempDisposable, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { applicationBackupManifests } from "../../../../src/deploy/kubernetes/application-backups/manifests.ts";
import { CONTROLLER_NAME as CONTROLLER } from "../../../../src/deploy/kubernetes/application-backups/resources.ts";
import { runCommand } from "../../../../src/platform/runtime/process.ts";
import { joinNetworkCommand } from "../../../../src/verify/lab/apply-network.ts";
import { LAB_DIRECTORY } from "../../../../src/verify/lab/disks/disks.ts";
import { commandOnLabHost } from "../../../../src/verify/sessions/running-lab.ts";
import { BACKUP_SECRET_DIRECTORY } from "../../../../src/verify/sites/kubernetes/backup-server.ts";
import { MINIO_KEYS, startMinio } from "../../../storage/backup/minio-server.ts";
import { eventually } from "../../../support/until.ts";
import { startBareClusters } from "../bare-clusters.ts";
import { type ClusterAccess, KEPT_LOGS } from "../cluster-access.ts";

export const BACKUP = "applicationbackup/shop";

export async function startBackupClusters(signal: AbortSignal) {
  const system = { apiVersion: "v1", kind: "Namespace", metadata: { name: "outlast-system" } };
  const clusters = await startBareClusters({
    signal,
    sites: ["paris", "frankfurt"],
    hasBackupServer: true,
    manifests: (_cluster, image) => [system, ...applicationBackupManifests(image)],
  });
  return {
    ...clusters,
    async [Symbol.asyncDispose]() {
      await using _clusters = clusters;
      if (KEPT_LOGS !== undefined) await clusters.describe(KEPT_LOGS);
    },
  };
}

interface Vault {
  readonly prefix: string;
  readonly keys: Readonly<Record<string, string>>;
}

export async function sftpVault({ lab }: ClusterAccess): Promise<Vault> {
  const read = (name: string) =>
    readFile(lab.pathOf(join(LAB_DIRECTORY, BACKUP_SECRET_DIRECTORY, name)), "utf8");
  const keys = { "ssh-privatekey": await read("ssh-privatekey"), known_hosts: await read("known_hosts") };
  return { keys, prefix: `sftp:vault@${keys.known_hosts.split(" ")[0]}:/repository/` };
}

export async function startS3Vault({ lab, topology }: ClusterAccess, signal: AbortSignal) {
  const host = topology.hosts.findLast(({ kind }) => kind === "gateway") ?? assert.fail();
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), "outlast-vault-")));
  const wrapper = joinNetworkCommand("nsenter", lab.supervisorPid, host);
  const { mc } = stack.use(await startMinio(`${host.address}:9000`, path, signal, wrapper));
  const credentials = `[default]\naws_access_key_id = ${MINIO_KEYS.AWS_ACCESS_KEY_ID}\naws_secret_access_key = ${MINIO_KEYS.AWS_SECRET_ACCESS_KEY}\n`;
  return Object.assign(stack.move(), {
    mc,
    path,
    keys: { credentials },
    prefix: `s3:http://${host.address}:9000/backups/`,
  });
}

const resource = (kind: string, name: string, spec: object) => ({
  apiVersion: "outlast.dev/v1alpha1",
  kind,
  metadata: { name },
  spec,
});

export async function openTeam(
  clusters: ClusterAccess,
  vault: Vault,
  site: string,
  namespace: string,
  level = "restricted",
) {
  const admin = (args: string) => clusters.kubectl(site, ...args.split(" "));
  if (namespace !== "default") await admin(`create namespace ${namespace}`);
  await admin(`label --overwrite namespace ${namespace} pod-security.kubernetes.io/enforce=${level}`);
  await admin(`create rolebinding team --clusterrole=edit --user=${namespace} -n=${namespace}`);
  async function run(args: readonly string[], input = "") {
    const argv = await commandOnLabHost(clusters.lab, site, [
      "kubectl",
      `--as=${namespace}`,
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
  const stringData = { password: "secret", ...vault.keys };
  await apply({ apiVersion: "v1", kind: "Secret", metadata: { name: "vault" }, stringData });
  const spec = {
    selector: { matchLabels: { app: "shop" } },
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
      apply(resource("ApplicationBackup", name, { ...spec, repository: vault.prefix + name, ...change })),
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
