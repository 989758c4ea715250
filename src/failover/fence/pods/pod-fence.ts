// Installs and renews the fence in another network namespace (rules.ts).
import type { Socket } from "node:dgram";
import { once } from "node:events";
import { PORTS } from "../../../core/plan/plan.ts";
import { runCommandOk, startProcess } from "../../../platform/runtime/process.ts";
import type { FenceTimings } from "../contract.ts";
import { openFenceDatagrams, wireNonce } from "../kernel/datagrams.ts";
import { epochMark } from "../kernel/marks.ts";
import { podFenceRules } from "./rules.ts";

/** Disposing leaves the rules installed. */
export interface PodFence extends AsyncDisposable {
  /** Returns whether the kernel accepted it. */
  ticket(nonce: number, epoch: number): Promise<boolean>;
  confirm(nonce: number, epoch: number): Promise<boolean>;
  /** Installs the rules again, closed until the next renewal. Throws PROGRAM_FAILED. */
  close(): Promise<void>;
  isInstalled(): Promise<boolean>;
}

const TIMEOUT_MS = 10_000;

/** Node.js cannot call setns(2), but a socket stays in the namespace of the process that created it. */
const SEND_SOCKET = `const socket = require("node:dgram").createSocket("udp4");
socket.bind(0, "127.0.0.1", () => process.send("socket", socket));
process.on("disconnect", () => process.exit());`;

async function socketIn(enter: readonly string[]): Promise<Socket> {
  await using helper = await startProcess([...enter, process.execPath, "-e", SEND_SOCKET], {
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  const [, socket] = await once(helper.process, "message", { signal: AbortSignal.timeout(TIMEOUT_MS) });
  return socket as Socket;
}

/** `namespace` is the path of a network namespace, which must stay valid. The fence starts closed. */
export async function startPodFence(
  namespace: string,
  epoch: number,
  timings: FenceTimings,
): Promise<PodFence> {
  const enter = ["nsenter", `--net=${namespace}`];
  async function close(): Promise<void> {
    await runCommandOk([...enter, "nft", "-f", "-"], {
      input: podFenceRules(epoch, timings),
      timeoutMs: TIMEOUT_MS,
    });
  }
  await close();
  const datagrams = openFenceDatagrams(await socketIn(enter));
  const sender = (port: number) => async (nonce: number, renewedEpoch: number) =>
    (await datagrams.send(port, wireNonce(nonce), epochMark(renewedEpoch))) === "passed";
  return {
    ticket: sender(PORTS.fenceTicket),
    confirm: sender(PORTS.fenceConfirm),
    close,
    isInstalled: async () => (await datagrams.send(PORTS.fenceConfirm, 0, 0)) === "refused",
    [Symbol.asyncDispose]: () => datagrams[Symbol.asyncDispose](),
  };
}
