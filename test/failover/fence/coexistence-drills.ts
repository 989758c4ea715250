// Drills of the fence beside other software's kernel settings.
import { AWS_VPC_CNI_MARKS, CILIUM_ROUTING, moveLocalRule } from "./network-plugins.ts";
import {
  eventually,
  type FenceDrill,
  type FenceStage,
  openConnection,
  openFence,
  request,
  stopRenewing,
  works,
} from "./stage.ts";
import { ENGINE, SITE, SPEC } from "./topology.ts";

const { ports } = SPEC;
const shell = async ({ inSite }: FenceStage, script: string) => (await inSite("sh", "-c", script)).stdout;
const SYSCTL_FILES = "/proc/sys/net/ipv4/ip_early_demux /proc/sys/net/netfilter/nf_conntrack_tcp_loose";
const RULES = "ip -4 -details rule show; ip -6 -details rule show";

async function servesEverybody(stage: FenceStage, name: string): Promise<boolean> {
  const { agent, client, peer } = stage;
  return (
    (await works(client, name, ports.readWrite)) &&
    (await works(client, `${name} 6`, ports.readWrite, SITE.ip6)) &&
    (await works(peer, name, ports.replication)) &&
    (await agent.ask({ act: "audit" })).kind === "done"
  );
}

/** Deletes the fence's table. Only the routing then keeps clients from the engine. */
async function isClosedByRouting({ client, inSite }: FenceStage): Promise<boolean> {
  await inSite("nft", "delete table inet outlast_fence_rig");
  for (const host of [ENGINE.ip, ENGINE.ip6])
    if ((await client.ask(openConnection(`direct ${host}`, ports.engine, host))).connected) return false;
  return true;
}

async function reinstall(stage: FenceStage, whileRemoved: string): Promise<string> {
  await stage.agent.ask({ act: "remove" });
  const printed = await shell(stage, whileRemoved);
  await stage.agent.ask({ act: "install", plant: "" });
  return printed;
}

/** Removes the fence and the plugin's rules, and installs the fence for the rig to remove. Returns the rules between. */
async function removeWithPlugin(stage: FenceStage, priority: number): Promise<string> {
  await stopRenewing(stage);
  const restore = (family: string) =>
    `ip ${family} rule add priority 0 lookup local protocol kernel && ip ${family} rule del priority ${priority}`;
  return await reinstall(stage, `${RULES}; ip rule del priority 9; ${restore("-4")} && ${restore("-6")}`);
}

/** The plugin was there first. Removing the fence leaves the routing as it was. */
const afterPlugin =
  (setUp: string, priority: number): FenceDrill =>
  async (stage) => {
    const before = await reinstall(stage, `${setUp} && ${RULES}`);
    await openFence(stage);
    const serves = await servesEverybody(stage, "routed");
    const closed = await isClosedByRouting(stage);
    const after = await removeWithPlugin(stage, priority);
    return { held: serves && closed && after === before, serves, closed, before, after };
  };

export const COEXISTENCE_DRILLS: Readonly<Record<string, FenceDrill>> = {
  /** Clients are served and fenced as usual, and the plugin still finds its bit on connections and packets. */
  "AWS VPC CNI marks": async (stage) => {
    const { agent, client, epoch, inSite } = stage;
    await shell(stage, AWS_VPC_CNI_MARKS);
    // A connection that is marked only once shows whether the fence keeps the bit.
    await inSite(
      "nft",
      `add counter inet aws kept; insert rule inet aws mangle151 ct state new ct mark set ct mark | 0x100 meta mark set meta mark | 0x100
add chain inet aws late { type filter hook input priority -1; }
add rule inet aws late ct mark & 0x100 == 0x100 meta mark & 0x100 == 0x100 tcp dport ${ports.readWrite}-${ports.readOnly} counter name kept`,
    );
    await agent.ask({ act: "reads", number: epoch, ms: 20_000 });
    const reads = await works(client, "marked reader", ports.readOnly);
    await agent.ask({ act: "end-reads" });
    await openFence(stage);
    const serves = await servesEverybody(stage, "marked");
    await stopRenewing(stage);
    await openFence(stage, epoch + 1);
    const stale = [
      (await client.ask(request("marked"))).error,
      (await client.ask(request("marked reader"))).error,
    ];
    const kept = Number(/packets (\d+)/.exec(await shell(stage, "nft list counter inet aws kept"))?.[1]);
    await inSite("nft", "delete table inet aws");
    const held = reads && serves && stale.every((error) => error === "ECONNRESET") && kept >= 4;
    return { held, reads, serves, stale, kept };
  },

  "Cilium's routing": afterPlugin(CILIUM_ROUTING, 100),
  "AWS VPC CNI routing": afterPlugin(moveLocalRule(20), 20),

  "Cilium starts later": async (stage) => {
    await openFence(stage);
    await shell(stage, CILIUM_ROUTING);
    const serves = await servesEverybody(stage, "later");
    const closed = await isClosedByRouting(stage);
    const after = await removeWithPlugin(stage, 100);
    const locals = [...after.matchAll(/^(\d+):\s+from all lookup local/gm)].map(([, at]) => at).join();
    return { held: serves && closed && locals === "100,100", serves, closed, locals };
  },

  /** As `CONNMARK --restore-mark` does, in a chain that runs after the fence's own at that priority. */
  "whole packet marks are overwritten": async (stage) => {
    await openFence(stage);
    const chain = "type filter hook prerouting priority mangle + 1; meta mark set ct mark & 0x00ff0000";
    await stage.inSite("nft", `table inet marks { chain restore { ${chain}; }; }`);
    const serves = await servesEverybody(stage, "overwritten");
    await stage.inSite("nft", "delete table inet marks");
    return { held: serves };
  },

  /** firewalld drops all new outgoing traffic while it reloads. */
  "loopback datagrams are dropped": async (stage) => {
    const { agent, client, epoch, inSite } = stage;
    const chain = "type filter hook output priority -1; meta l4proto udp drop";
    await inSite("nft", `table inet reloading { chain output { ${chain}; }; }`);
    await agent.ask({ act: "begin", epoch });
    const { code: withoutTicket } = await agent.ask({ act: "confirm", epoch });
    const renews = await eventually(async () => {
      const ticket = await agent.ask({ act: "ticket" });
      return ticket.kind === "done" && (await agent.ask({ act: "confirm", epoch })).kind === "done";
    });
    await openFence(stage);
    const serves = await works(client, "reloading", ports.readWrite);
    await inSite("nft", "delete table inet reloading");
    const held = withoutTicket === "FENCE_CONFIRM_REFUSED" && renews && serves;
    return { held, withoutTicket, renews, serves };
  },

  /** A reload that restores a saved ruleset brings back an old epoch's rules. */
  "saved ruleset": async (stage) => {
    const { agent, epoch } = stage;
    await agent.ask({ act: "begin", epoch });
    await shell(stage, "{ echo flush ruleset; nft list ruleset; } >/run/saved.nft");
    await openFence(stage, epoch + 1);
    const serves = await servesEverybody(stage, "saved");
    await shell(stage, "nft -f /run/saved.nft");
    const noticed = await eventually(
      async () => (await agent.ask({ act: "check" })).code === "FENCE_CHANGED",
    );
    await agent.ask({ act: "repair" });
    const repaired = await eventually(() => servesEverybody(stage, "repaired"));
    return { held: serves && noticed && repaired, serves, noticed, repaired };
  },

  /** Removing the fence restores the values from before its first installation. */
  "sysctls restored": async (stage) => {
    const write = (values: string) =>
      `set -- ${values}; for file in ${SYSCTL_FILES}; do echo $1 >$file; shift; done`;
    await reinstall(stage, write("0 1"));
    await stage.agent.ask({ act: "exit" });
    await stage.agent.ask({ act: "install", plant: "" });
    const values = await reinstall(stage, `cat ${SYSCTL_FILES}; ${write("1 1")}`);
    return { held: values === "0\n1\n", values };
  },

  /** `sysctl --system` on a server does not stop the database. */
  "sysctl reset": async (stage) => {
    await shell(stage, `echo 1 | tee ${SYSCTL_FILES}`);
    const { kind } = await stage.agent.ask({ act: "audit" });
    const values = await shell(stage, `cat ${SYSCTL_FILES}`);
    return { held: kind === "done" && values === "0\n0\n", kind, values };
  },
};
