// A real API server without nodes, on a loopback address of this test process. Kubernetes and etcd are provisioned as for the lab.
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { defaultCacheDirectory, etcdProvisioningOptions } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { etcdEngine } from "../../../src/engines/etcd/engine.ts";
import { ETCD_PORTS } from "../../../src/engines/etcd/ports.ts";
import { kubernetesClient } from "../../../src/deploy/kubernetes/api-client.ts";
import { openProcessLog, removeTree } from "../../../src/platform/runtime/files/files.ts";
import {
  type ManagedProcess,
  type CommandResult,
  runCommand,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { provisionKubernetes } from "../../../src/verify/sites/kubernetes/provision.ts";
import { startTestCluster } from "../../engines/cluster.ts";
import { NET } from "../../support/loopback.ts";

const PORT = 6443;
/** Long enough to compile Kubernetes on a machine that has no other source. */
const PROVISION_TIMEOUT_MS = 5_400_000;

export interface RealApiServer extends AsyncDisposable {
  readonly server: string;
  readonly directory: string;
  /** The administrator's token. */
  readonly token: string;
  readonly authorityFile: string;
  /** `input` is the standard input, for "-f -". */
  kubectl(args: readonly string[], input?: string): Promise<CommandResult>;
  /** Stops only the API server. Its objects persist. */
  stop(): Promise<void>;
  start(): Promise<void>;
  freeze(isFrozen: boolean): void;
  /**
   * Starts another control plane component with the administrator's credentials. It runs until the server is disposed.
   */
  startPart(program: "kube-controller-manager" | "kube-scheduler", flags: readonly string[]): Promise<void>;
}

/** The arguments of kubectl that let the operator run the plans of a namespace. */
export const grantNamespace = (namespace: string): string[] => [
  "create",
  "rolebinding",
  "outlast-operator",
  "--clusterrole=outlast-operator-plans",
  "--serviceaccount=outlast-system:outlast-operator",
  `--namespace=${namespace}`,
];

/** `number` distinguishes clusters that run at the same time. `admission` is an AdmissionConfiguration. */
export async function startRealApiServer(number = 1, admission?: object): Promise<RealApiServer> {
  const address = `127.${NET}.60.${number}`;
  const server = `https://${address}:${PORT}`;
  const progress = (line: string) => void process.stderr.write(`${line}\n`);
  const signal = AbortSignal.timeout(PROVISION_TIMEOUT_MS);
  const programs = orThrow(
    await provisionKubernetes({ cacheDirectory: defaultCacheDirectory(), signal, progress }),
  ).bin;
  const engine = etcdEngine({ ...etcdProvisioningOptions(), progress });
  const installed = orThrow(await engine.provision(null, signal));
  const root = await mkdtemp(join(tmpdir(), "outlast-kubernetes-"));
  const etcd = await startTestCluster(engine, installed, [address]);
  const token = randomUUID();
  const keys = generateKeyPairSync("ec", {
    namedCurve: "P-256",
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  const files = {
    tokens: join(root, "tokens.csv"),
    key: join(root, "accounts.key"),
    publicKey: join(root, "accounts.pub"),
    authority: join(root, "certificates", "apiserver.crt"),
    admission: join(root, "admission.json"),
    log: join(root, "apiserver.log"),
  };
  await writeFile(files.tokens, `${token},admin,admin,"system:masters"\n`);
  await writeFile(files.key, keys.privateKey);
  await writeFile(files.publicKey, keys.publicKey);
  if (admission !== undefined) await writeFile(files.admission, JSON.stringify(admission));
  const argv = [
    join(programs, "kube-apiserver"),
    `--etcd-servers=http://${address}:${ETCD_PORTS.client}`,
    `--bind-address=${address}`,
    `--advertise-address=${address}`,
    `--secure-port=${PORT}`,
    `--cert-dir=${join(root, "certificates")}`,
    "--endpoint-reconciler-type=none",
    "--service-cluster-ip-range=10.96.0.0/16",
    "--authorization-mode=RBAC",
    "--allow-privileged=true",
    `--token-auth-file=${files.tokens}`,
    "--service-account-issuer=https://kubernetes.default.svc",
    `--service-account-key-file=${files.publicKey}`,
    `--service-account-signing-key-file=${files.key}`,
    "--disable-admission-plugins=ServiceAccount",
    ...(admission === undefined ? [] : [`--admission-control-config-file=${files.admission}`]),
  ];
  let child: ManagedProcess | null = null;
  const parts: ManagedProcess[] = [];

  async function begin(): Promise<void> {
    const log = await openProcessLog(files.log, 16e6);
    child = await startProcess(argv, { stdio: ["ignore", log.fd, log.fd] });
    await log.close();
    let isOver = false;
    void child.exited.then(() => {
      isOver = true;
    });
    const giveUp = AbortSignal.timeout(90_000);
    for (;;) {
      const authority = await readFile(files.authority, "utf8").catch(() => "");
      const api = kubernetesClient({ server, authority, token: async () => token });
      const isReady = await api.get("/readyz", AbortSignal.timeout(2_000)).then(
        ({ status }) => status === 200,
        () => false,
      );
      api.close();
      if (isReady) return;
      if (isOver || giveUp.aborted)
        throw new Error(`the API server is not ready: ${(await readFile(files.log, "utf8")).slice(-3_000)}`);
      await sleep(100);
    }
  }
  const end = async () => {
    await child?.stop(10_000);
  };
  try {
    await begin();
  } catch (cause) {
    await end();
    await etcd[Symbol.asyncDispose]();
    await removeTree(root);
    throw cause;
  }
  return {
    server,
    directory: root,
    token,
    authorityFile: files.authority,
    kubectl: (args, input) =>
      runCommand(
        [
          join(programs, "kubectl"),
          `--server=${server}`,
          `--certificate-authority=${files.authority}`,
          `--token=${token}`,
          ...args,
        ],
        { env: { HOME: root }, timeoutMs: 60_000, ...(input === undefined ? {} : { input }) },
      ),
    stop: end,
    start: begin,
    freeze: (isFrozen) => void child?.process.kill(isFrozen ? "SIGSTOP" : "SIGCONT"),
    async startPart(program, flags) {
      const config = join(root, "admin.conf");
      const connection = {
        apiVersion: "v1",
        kind: "Config",
        clusters: [{ name: "own", cluster: { server, "certificate-authority": files.authority } }],
        users: [{ name: "admin", user: { token } }],
        contexts: [{ name: "own", context: { cluster: "own", user: "admin" } }],
        "current-context": "own",
      };
      await writeFile(config, JSON.stringify(connection));
      const log = await openProcessLog(join(root, `${program}.log`), 16e6);
      const part = [
        join(programs, program),
        `--kubeconfig=${config}`,
        "--leader-elect=false",
        "--secure-port=0",
        ...flags,
      ];
      parts.push(await startProcess(part, { stdio: ["ignore", log.fd, log.fd] }));
      await log.close();
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(parts.map((part) => part.stop(2_000)));
      child?.process.kill("SIGCONT");
      await end();
      await etcd[Symbol.asyncDispose]();
      await removeTree(root);
    },
  };
}
