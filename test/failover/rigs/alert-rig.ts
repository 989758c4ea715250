// Runs inside the namespaces of test/support/rig/run-rig.ts: Debian's Prometheus and Alertmanager monitor three real agents
// from the bridge. Faults are injected and healed in turn, and a webhook records the notifications. Prints one line for
// each fault.
//   node alert-rig.ts main FOLDER PROMETHEUS ALERTMANAGER FAULT…     FAULT: lose-standby, cut-standby, lose-primary
import { createServer } from "node:http";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { z } from "zod";
import { PORTS } from "../../../src/core/plan/plan.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import {
  outlastCommand,
  startProcess,
  type StartProcessOptions,
} from "../../../src/platform/runtime/process.ts";
import { type RigAgents, printKeys, startRigAgents } from "../../support/rig/agents.ts";
import {
  rigAddressOf,
  isolateRigSite,
  reconnectRigSite,
  RIG_ADDRESS,
  type RigSiteName,
  RIG_SITES,
} from "../../support/rig/sites.ts";
import { until } from "../../support/until.ts";

const [role = "main", directory = "", prometheus = "", alertmanager = "", ...faults] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const RULES = resolve("alerts/outlast.rules.yaml");
const [STATUS, MANAGER, SINK, WEB] = [7410, 9093, 9999, 9090];

export interface AlertLine {
  readonly fault: string;
  readonly site: string;
  /** Maps each alert to the milliseconds from the fault to its first notification. */
  readonly fired: Readonly<Record<string, number>>;
  /** The time from healing until the last alert was resolved. */
  readonly clearedMs: number;
}

const notice = z.object({
  alerts: z.array(
    z.object({
      status: z.enum(["firing", "resolved"]),
      fingerprint: z.string(),
      labels: z.looseObject({ alertname: z.string() }),
    }),
  ),
});

/** Starts the webhook. It tracks the open alerts, and when each alert name first fired since `notifiedAt` was cleared. */
function startSink() {
  const open = new Map<string, string>();
  const notifiedAt = new Map<string, number>();
  const server = createServer((request, response) => {
    const parts: Buffer[] = [];
    request.on("data", (part: Buffer) => parts.push(part));
    request.on("end", () => {
      for (const { status, fingerprint, labels } of notice.parse(JSON.parse(Buffer.concat(parts).toString()))
        .alerts) {
        if (status === "resolved") open.delete(fingerprint);
        else {
          open.set(fingerprint, labels.alertname);
          if (!notifiedAt.has(labels.alertname)) notifiedAt.set(labels.alertname, clock.nowMs());
        }
      }
      response.end();
    });
  });
  server.listen(SINK, RIG_ADDRESS);
  return { open, notifiedAt };
}

async function startWatchers(): Promise<void> {
  const at = join(directory, "watchers");
  await mkdir(at);
  const targets = (port: number) => RIG_SITES.map((site) => `${rigAddressOf(site)}:${port}`);
  const scrape = (name: string, hosts: readonly string[]) => ({
    job_name: name,
    scrape_interval: "1s",
    scrape_timeout: "1s",
    static_configs: [{ targets: hosts }],
  });
  // JSON is valid YAML.
  await writeFile(
    join(at, "prometheus.yml"),
    JSON.stringify({
      global: { evaluation_interval: "1s" },
      rule_files: [RULES],
      alerting: { alertmanagers: [{ static_configs: [{ targets: [`${RIG_ADDRESS}:${MANAGER}`] }] }] },
      scrape_configs: [
        scrape("outlast-agent", targets(PORTS.agent)),
        scrape("outlast-status", [`${RIG_ADDRESS}:${STATUS}`]),
      ],
    }),
  );
  await writeFile(
    join(at, "alertmanager.yml"),
    JSON.stringify({
      route: {
        receiver: "sink",
        group_by: ["..."],
        group_wait: "0s",
        group_interval: "1s",
        repeat_interval: "1h",
      },
      receivers: [
        {
          name: "sink",
          webhook_configs: [{ url: `http://${RIG_ADDRESS}:${SINK}/`, send_resolved: true }],
        },
      ],
    }),
  );
  const plan = join(directory, "plan.yaml");
  const status = ["--listen", `${RIG_ADDRESS}:${STATUS}`, "--allow-anonymous", "--timeout", "800"];
  const processOptions: StartProcessOptions = { stdio: ["ignore", "ignore", "inherit"] };
  await startProcess(outlastCommand("status", "-f", plan, ...status), processOptions);
  // Debian's Alertmanager reads its templates from /usr/share, so mount the unpacked directory there in a private
  // namespace.
  const share = join(dirname(alertmanager), "../root/usr/share");
  const beside = '[ ! -d "$1" ] || mount --bind "$1" /usr/share && shift && exec "$@"';
  await startProcess(
    [
      "unshare",
      "--mount",
      "sh",
      "-c",
      beside,
      "sh",
      share,
      alertmanager,
      `--config.file=${join(at, "alertmanager.yml")}`,
      `--storage.path=${join(at, "alertmanager")}`,
      `--web.listen-address=${RIG_ADDRESS}:${MANAGER}`,
      "--cluster.listen-address=",
      "--log.level=error",
    ],
    processOptions,
  );
  await startProcess(
    [
      prometheus,
      `--config.file=${join(at, "prometheus.yml")}`,
      `--storage.tsdb.path=${join(at, "prometheus")}`,
      `--web.listen-address=${RIG_ADDRESS}:${WEB}`,
      "--log.level=error",
    ],
    processOptions,
  );
}

interface Fault {
  site(primary: RigSiteName): RigSiteName;
  apply(agents: RigAgents, site: RigSiteName): Promise<unknown>;
  heal(agents: RigAgents, site: RigSiteName): Promise<unknown>;
}
const standby = (primary: RigSiteName): RigSiteName =>
  RIG_SITES[(RIG_SITES.indexOf(primary) + 1) % RIG_SITES.length] as RigSiteName;
const lost: Pick<Fault, "apply" | "heal"> = {
  apply: (agents, site) => agents.lose(site),
  heal: (agents, site) => agents.comeBack(site),
};
const FAULTS: Readonly<Record<string, Fault>> = {
  "lose-standby": { site: standby, ...lost },
  "lose-primary": { site: (primary) => primary, ...lost },
  "cut-standby": {
    site: standby,
    apply: (_agents, site) => isolateRigSite(site),
    heal: (_agents, site) => reconnectRigSite(site),
  },
};

/** Queries Prometheus for the current alerts and standby metrics. */
async function firing(): Promise<string> {
  const query = encodeURIComponent(
    '{__name__=~"ALERTS|outlast_standby_streaming|outlast_standby_lag_seconds"}',
  );
  const response = await fetch(`http://${RIG_ADDRESS}:${WEB}/api/v1/query?query=${query}`);
  return await response.text();
}

/**
 * Long enough for an operator to look. Every rule waits 2 s, and a failed standby leaves the synchronous set after 2 s.
 */
const FAULT_LASTS_MS = 12_000;

async function once(agents: RigAgents, sink: ReturnType<typeof startSink>, name: string): Promise<AlertLine> {
  const fault = FAULTS[name];
  if (fault === undefined) throw new RangeError(`no fault ${name}`);
  const { primary } = await agents.untilHealthy(60_000);
  await until("no alert is open", 60_000, () => (sink.open.size === 0 ? true : null));
  sink.notifiedAt.clear();
  const site = fault.site(primary);
  const atMs = clock.nowMs();
  await fault.apply(agents, site);
  await clock.sleep(FAULT_LASTS_MS);
  const healedAtMs = clock.nowMs();
  await fault.heal(agents, site);
  await agents.untilHealthy(60_000);
  await until("every alert is cleared", 60_000, () => (sink.open.size === 0 ? true : null)).catch(
    async (cause: unknown) => {
      const open = [...new Set(sink.open.values())].join(", ");
      throw new Error(`still open: ${open}; Prometheus: ${await firing()}`, { cause });
    },
  );
  return {
    fault: name,
    site,
    fired: Object.fromEntries(
      [...sink.notifiedAt].map(([alert, notifiedAtMs]) => [alert, Math.round(notifiedAtMs - atMs)] as const),
    ),
    clearedMs: Math.round(clock.nowMs() - healedAtMs),
  };
}

async function main(): Promise<void> {
  const agents = await startRigAgents(directory, {
    frontend: false,
    listRole: [process.execPath, self, "list"],
  });
  try {
    await agents.untilHealthy(240_000);
    const sink = startSink();
    await startWatchers();
    await clock.sleep(5_000); // allow a few scrapes
    for (const name of faults) process.stdout.write(`${JSON.stringify(await once(agents, sink, name))}\n`);
    process.exit(0); // this also kills every other process in the namespace
  } catch (cause) {
    process.stderr.write(await agents.diagnostics());
    throw cause;
  }
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = { main, list: () => printKeys(directory) };
await ROLES[role]?.();
