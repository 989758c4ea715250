// Runs one member of a WireGuard tunnel. The process only configures the data path, which keeps working without it.
//
//   peers ◄─ UDP ─► WireGuard ◄─► interface with the overlay address ◄─► agent, database, gateway
//              └──► key exchange ─► configures WireGuard; probes each link through it ─► status and metrics
import type { TunnelStatus } from "../../core/api/tunnel.ts";
import { orThrow } from "../../core/outcome.ts";
import { canonicalAddress } from "../../platform/protocols/ip-address.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { makeDirectory } from "../../platform/runtime/files/files.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { newToken } from "../../platform/runtime/random.ts";
import { serialQueue } from "../../platform/runtime/serial-queue.ts";
import { openTunnelDevice, type TunnelDevice } from "./device/device.ts";
import { type ExchangeLoop, readNow, startExchangeLoop } from "./exchange-loop.ts";
import { standingProblem } from "./exchange/diagnose.ts";
import { firstIdentity, interfaceLabel } from "./exchange/first-identity.ts";
import { type Identity, isSameRun, nextStamp } from "./exchange/identity.ts";
import { type ExchangeState, initialExchangeState } from "./exchange/state.ts";
import { readIdentityFile, writeIdentityFile } from "./identity-file.ts";
import { lockInstance } from "./instance-lock.ts";
import { measurePath, startPinger } from "./measure-path.ts";
import { areLinked, MEMBER_NAME_MAX, routedPrefixes, type TunnelMember } from "./member.ts";
import { rotateKey } from "./rotate-key.ts";
import { isSignedWithSecret, readTunnelSecrets } from "./secret.ts";
import { openExchangeSocket, openProbeSocket } from "./sockets.ts";
import { tunnelMetrics, tunnelStatus } from "./status.ts";
import { startTunnelApi } from "./tunnel-api.ts";
import { startTunnelLog } from "./tunnel-log.ts";

export { removeTunnel } from "./device/device.ts";

const AUDIT_INTERVAL_MS = 5_000;

export interface TunnelOptions {
  /** The tunnel's name, which is the same at every member. */
  readonly network: string;
  /** The name of this member. */
  readonly self: string;
  /** Includes this member. */
  readonly members: readonly TunnelMember[];
  readonly listenPort: number;
  readonly mtu: number;
  readonly rotateKeysEveryMs: number;
  readonly secretFile: string;
  /** On the member's volume. An empty directory makes this a new incarnation, which retires any earlier one. */
  readonly directory: string;
  /** Further addresses on which the status is served, such as "0.0.0.0" in a pod. */
  readonly statusHosts?: readonly string[];
  readonly log: Log;
  /** Interrupts the start. */
  readonly signal: AbortSignal;
}

/** Disposing leaves the data path up; `removeTunnel` deletes it. */
export interface Tunnel extends AsyncDisposable {
  readonly interfaceName: string;
  status(): Promise<TunnelStatus>;
  /** Applies a new list without disturbing the links that stay. This member's address cannot change. */
  setMembers(members: readonly TunnelMember[]): Promise<void>;
}

/** Throws RangeError, because callers validate their configuration first. */
function checkedMembers(name: string, given: readonly TunnelMember[]) {
  const members = given.map((member) => ({ ...member, address: canonicalAddress(member.address) }));
  const claims = members.flatMap((member) => [member.name, ...routedPrefixes(member)]);
  const twice = claims.find((claim, index) => claims.indexOf(claim) !== index);
  if (twice !== undefined) throw new RangeError(`${twice} belongs to two members`);
  if (members.some((member) => member.name.length > MEMBER_NAME_MAX))
    throw new RangeError("a member's name is too long");
  const self = members.find((member) => member.name === name);
  if (self === undefined) throw new RangeError(`${name} is not a member`);
  return { members, self, peers: members.filter((member) => areLinked(self, member)) };
}

/** Brings the device up, unless this instance has been replaced, and returns the exchange's first state. */
async function assumeIdentity(options: TunnelOptions, device: TunnelDevice): Promise<ExchangeState> {
  const { network, directory, rotateKeysEveryMs } = options;
  const { self, members } = checkedMembers(options.self, options.members);
  const saved = await readIdentityFile(directory, network, self.name);
  const { stamps, standing, unaccepted, continued } = firstIdentity(saved, device.firstLabel, readNow());
  let identity: Identity;
  if (saved !== null && standing !== "active") {
    await device.shutDown();
    identity = { ...saved.identity, ...stamps };
  } else {
    await device.repair();
    const { publicKey } = await device.inspect();
    identity =
      continued?.publicKey === publicKey
        ? continued
        : { ...stamps, key: nextStamp(continued?.key ?? 0, readNow()), publicKey: await device.replaceKey() };
  }
  await device.setLabel(interfaceLabel(identity, standing));
  const known = new Map(saved?.peers.map((peer) => [peer.name, peer.identity]));
  const start = { self, members, known, identity, standing, unaccepted, rotateKeysEveryMs };
  const state = initialExchangeState({ ...start, session: newToken().slice(0, 16) }, readNow());
  // An incarnation that was announced but not saved would be retired by its own next start.
  if (saved === null) await writeIdentityFile(directory, network, state);
  return state;
}

/** Returns a function that saves the state, unless the volume has been emptied or taken over by a successor. */
function identityWriter({ network, directory, self }: TunnelOptions, device: TunnelDevice, first: Identity) {
  let written = first;
  return async (state: ExchangeState): Promise<void> => {
    if (state.standing === "superseded") return;
    await device.setLabel(interfaceLabel(state.identity, state.standing));
    const found = (await readIdentityFile(directory, network, self))?.identity;
    if (found?.incarnation !== written.incarnation || (!isSameRun(found, written) && found.run > written.run))
      return;
    await writeIdentityFile(directory, network, state);
    written = state.identity;
  };
}

/**
 * Returns once the overlay address is on the interface; peers need not be up. Throws TUNNEL_SECRET_INVALID,
 * TUNNEL_STATE_INVALID, TUNNEL_DEVICE_FAILED or TOOLS_MISSING. Later failures appear in the status and are retried.
 */
export async function startTunnel(options: TunnelOptions): Promise<Tunnel> {
  const { network, mtu, listenPort, secretFile, directory, log, signal } = options;
  let { self, peers } = checkedMembers(options.self, options.members);
  let secrets = orThrow(await readTunnelSecrets(secretFile));
  await using stack = new AsyncDisposableStack();
  await makeDirectory(directory, 0o700);
  stack.use(await lockInstance(directory, log, signal));
  const socket = stack.use(await openExchangeSocket());
  let onExit = () => {};
  const device = stack.use(
    await openTunnelDevice({
      network,
      self,
      mtu,
      listenPort,
      signal,
      exchangePort: socket.port,
      peers: () => peers,
      onExit: () => onExit(),
      onHang: () => log.warning("wireguard-go did not answer on its control socket, and was killed"),
    }),
  );
  const first = await assumeIdentity(options, device);
  const isActive = first.standing === "active";
  const isPeer = (address: string) => peers.some((peer) => peer.address === address);
  const probes = isActive ? stack.use(await openProbeSocket(self.address, isPeer)) : null;
  const journal = startTunnelLog(log, self.name, mtu);

  const write = identityWriter(options, device, first.identity);
  const inWriteTurn = serialQueue();
  let isSaveQueued = false;
  const save = () => {
    if (isSaveQueued) return;
    isSaveQueued = true;
    void inWriteTurn(() => {
      isSaveQueued = false;
      return journal.attempt("volume", () => write(loop.state()));
    });
  };
  stack.defer(() => inWriteTurn(async () => undefined));
  const loop: ExchangeLoop = stack.use(
    startExchangeLoop({
      network,
      mtu,
      first,
      device,
      socket,
      probes,
      save,
      secrets: () => secrets,
      attempt: (operation) => journal.attempt("wireguard", operation),
      onChange: (state) => journal.observe(state, clock.nowMs()),
    }),
  );
  onExit = () => {
    log.warning("wireguard-go has exited, and is started again with a new key");
    void loop.inspect();
  };
  save();

  const stopped = new AbortController();
  const auditing = (async () => {
    for (;;) {
      await clock.sleep(AUDIT_INTERVAL_MS, stopped.signal);
      if (stopped.signal.aborted) return;
      secrets =
        (await journal.attempt("secret", async () => orThrow(await readTunnelSecrets(secretFile)))) ??
        secrets;
      if (journal.problem(["volume"]) !== null) save();
      if (loop.state().standing !== "active" && journal.problem(["wireguard"]) !== null)
        await journal.attempt("wireguard", device.shutDown);
      if (await journal.attempt("network", device.repair))
        log.warning("the tunnel's interface, routes or nftables rules had been changed, and were restored");
    }
  })();
  stack.defer(async () => {
    stopped.abort(null);
    await auditing;
  });

  // Concurrent requests share one reading, so that they cannot keep the exchange busy.
  let reading: ReturnType<ExchangeLoop["inspect"]> | null = null;
  const status = async (): Promise<TunnelStatus> => {
    const found = await (reading ??= loop.inspect().finally(() => (reading = null)));
    const own = { network, mtu, implementation: device.implementation(), problem: journal.problem() };
    return tunnelStatus(own, loop.state(), found, readNow());
  };
  const pinger = probes === null ? null : startPinger(probes);
  stack.use(
    await startTunnelApi({
      member: self.name,
      directory,
      hosts: [...(isActive ? [self.address] : []), ...(options.statusHosts ?? [])],
      status,
      metrics: async () => tunnelMetrics(await status(), readNow().wallMs),
      unready: () => standingProblem(loop.state()) ?? journal.problem(["wireguard", "network"]),
      measure(name) {
        const peer = peers.find((each) => each.name === name);
        if (peer === undefined) return null;
        return measurePath(
          pinger?.(peer.address) ?? (async () => null),
          probes?.smallestPacketBytes ?? 0,
          mtu,
        );
      },
      isAuthorised: (replace, proof) =>
        isSignedWithSecret(secrets, { network, purpose: "rotate" }, Buffer.from(replace), proof),
      rotate: (replace) => rotateKey(loop, replace, mtu),
    }),
  );
  if (isActive)
    log.info(
      `${self.name} has ${self.address} on ${device.name} (${device.implementation()}), UDP port ${listenPort}`,
    );
  journal.observe(first, clock.nowMs());

  const running = stack.move();
  return {
    interfaceName: device.name,
    status,
    async setMembers(given) {
      const next = checkedMembers(self.name, given);
      if (next.self.address !== self.address)
        throw new RangeError("a running member's address cannot change");
      ({ self, peers } = next);
      await loop.submit({ kind: "members", members: next.members });
      await journal.attempt("network", device.repair);
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
