// Runs one member of a WireGuard tunnel. The process only configures the data path, which keeps working without it.
//
//   peers ◄─ UDP ─► WireGuard ◄─► interface with the overlay address ◄─► agent, database, gateway
//              └──► key exchange ─► configures WireGuard; probes each link through it ─► status and metrics
import type { TunnelStatus } from "../../core/api/tunnel.ts";
import { definiteError, orThrow } from "../../core/outcome.ts";
import { canonicalAddress } from "../../platform/protocols/ip-address.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { makeDirectory } from "../../platform/runtime/files/files.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { newToken } from "../../platform/runtime/random.ts";
import { serialQueue } from "../../platform/runtime/serial-queue.ts";
import { openTunnelDevice, type TunnelDevice } from "./device/device.ts";
import { type ExchangeLoop, readNow, startExchangeLoop } from "./exchange-loop.ts";
import { replacementProblem } from "./exchange/diagnose.ts";
import { firstIdentity, interfaceLabel } from "./exchange/first-identity.ts";
import { type Identity, isSameRun, nextStamp } from "./exchange/identity.ts";
import { type ExchangeState, initialExchangeState } from "./exchange/state.ts";
import { readIdentityFile, writeIdentityFile } from "./identity-file.ts";
import { lockInstance } from "./instance-lock.ts";
import { measurePath, startPinger } from "./measure-path.ts";
import {
  areLinked,
  MEMBER_NAME_MAX,
  routedPrefixes,
  TUNNEL_STATUS_PORT,
  type TunnelMember,
} from "./member.ts";
import { rotateKey } from "./rotate-key.ts";
import { checkSecretIsPrivate, isSignedWithSecret, readTunnelSecrets } from "./secret.ts";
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
  /** If true, the status has a problem while other users have access to the file. The secret stays in use. */
  readonly requiresPrivateSecret?: boolean;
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
function checkedMembers(name: string, newMembers: readonly TunnelMember[]) {
  const members = newMembers.map((member) => ({ ...member, address: canonicalAddress(member.address) }));
  const claims = members.flatMap((member) => [member.name, ...routedPrefixes(member)]);
  const duplicate = claims.find((claim, index) => claims.indexOf(claim) !== index);
  if (duplicate !== undefined) throw new RangeError(`${duplicate} belongs to two members`);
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
  const { stamps, memberState, unacceptedStamp, continuedIdentity } = firstIdentity(
    saved,
    device.initialLabel,
    readNow(),
  );
  let identity: Identity;
  if (saved !== null && memberState !== "active") {
    await device.shutDown();
    identity = { ...saved.identity, ...stamps };
  } else {
    await device.repair();
    const { publicKey } = await device.inspect();
    identity =
      continuedIdentity?.publicKey === publicKey
        ? continuedIdentity
        : {
            ...stamps,
            key: nextStamp(continuedIdentity?.key ?? 0, readNow()),
            publicKey: await device.replaceKey(),
          };
  }
  await device.setLabel(interfaceLabel(identity, memberState));
  const peerIdentities = new Map(saved?.peers.map((peer) => [peer.name, peer.identity]));
  const start = { self, members, peerIdentities, identity, memberState, unacceptedStamp, rotateKeysEveryMs };
  const state = initialExchangeState({ ...start, session: newToken().slice(0, 16) }, readNow());
  // An incarnation that was announced but not saved would be retired by its own next start.
  if (saved === null) await writeIdentityFile(directory, network, state);
  return state;
}

/** Returns a function that saves the state, unless the volume has been emptied or taken over by a successor. */
function identityWriter(
  { network, directory, self }: TunnelOptions,
  device: TunnelDevice,
  initialIdentity: Identity,
) {
  let savedIdentity = initialIdentity;
  return async (state: ExchangeState): Promise<void> => {
    if (state.memberState === "superseded") return;
    await device.setLabel(interfaceLabel(state.identity, state.memberState));
    const storedIdentity = (await readIdentityFile(directory, network, self))?.identity;
    if (
      storedIdentity?.incarnation !== savedIdentity.incarnation ||
      (!isSameRun(storedIdentity, savedIdentity) && storedIdentity.run > savedIdentity.run)
    )
      return;
    await writeIdentityFile(directory, network, state);
    savedIdentity = state.identity;
  };
}

/**
 * Returns once the overlay address is on the interface; peers need not be up. Throws TUNNEL_SECRET_INVALID,
 * TUNNEL_STATE_INVALID, TUNNEL_DEVICE_FAILED or TOOLS_MISSING. Later failures appear in the status and are retried.
 */
export async function startTunnel(options: TunnelOptions): Promise<Tunnel> {
  const { network, mtu, listenPort, secretFile, directory, log, signal } = options;
  if (listenPort === TUNNEL_STATUS_PORT)
    throw definiteError(
      "TUNNEL_DEVICE_FAILED",
      3,
      `WireGuard cannot listen on UDP port ${listenPort}, which the tunnel uses for its own probes`,
      options.self,
      "give this member's endpoint another port, or forward the endpoint to another one and set --listen-port",
    );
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
  const initialState = await assumeIdentity(options, device);
  const isActive = initialState.memberState === "active";
  const isPeer = (address: string) => peers.some((peer) => peer.address === address);
  const probes = isActive ? stack.use(await openProbeSocket(self.address, isPeer)) : null;
  const tunnelLog = startTunnelLog(log, self.name, mtu);

  const write = identityWriter(options, device, initialState.identity);
  const writeQueue = serialQueue();
  let isSaveQueued = false;
  const save = () => {
    if (isSaveQueued) return;
    isSaveQueued = true;
    void writeQueue(() => {
      isSaveQueued = false;
      return tunnelLog.attempt("volume", () => write(loop.state()));
    });
  };
  stack.defer(() => writeQueue(async () => undefined));
  const loop: ExchangeLoop = stack.use(
    startExchangeLoop({
      network,
      mtu,
      initialState,
      device,
      socket,
      probes,
      save,
      secrets: () => secrets,
      attempt: (operation) => tunnelLog.attempt("wireguard", operation),
      onChange: (state) => tunnelLog.observe(state, clock.nowMs()),
    }),
  );
  onExit = () => {
    log.warning("wireguard-go has exited, and is started again with a new key");
    void loop.inspect();
  };
  save();

  const auditSecretPermissions = async (): Promise<void> => {
    if (options.requiresPrivateSecret === true)
      await tunnelLog.attempt("permission", () => checkSecretIsPrivate(secretFile, process.geteuid?.()));
  };
  const stopped = new AbortController();
  const auditing = (async () => {
    for (;;) {
      await clock.sleep(AUDIT_INTERVAL_MS, stopped.signal);
      if (stopped.signal.aborted) return;
      secrets =
        (await tunnelLog.attempt("secret", async () => orThrow(await readTunnelSecrets(secretFile)))) ??
        secrets;
      await auditSecretPermissions();
      if (tunnelLog.problem(["volume"]) !== null) save();
      if (loop.state().memberState !== "active" && tunnelLog.problem(["wireguard"]) !== null)
        await tunnelLog.attempt("wireguard", device.shutDown);
      if (await tunnelLog.attempt("network", device.repair))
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
    const deviceReading = await (reading ??= loop.inspect().finally(() => (reading = null)));
    await auditSecretPermissions();
    const base = { network, mtu, implementation: device.implementation(), problem: tunnelLog.problem() };
    return tunnelStatus(base, loop.state(), deviceReading, readNow());
  };
  const pinger = probes === null ? null : startPinger(probes);
  stack.use(
    await startTunnelApi({
      member: self.name,
      directory,
      hosts: [...(isActive ? [self.address] : []), ...(options.statusHosts ?? [])],
      status,
      metrics: async () => tunnelMetrics(await status(), readNow().wallMs),
      unready: () => replacementProblem(loop.state()) ?? tunnelLog.problem(["wireguard", "network"]),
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
  tunnelLog.observe(initialState, clock.nowMs());

  const running = stack.move();
  return {
    interfaceName: device.name,
    status,
    async setMembers(newMembers) {
      const next = checkedMembers(self.name, newMembers);
      if (next.self.address !== self.address)
        throw new RangeError("a running member's address cannot change");
      ({ self, peers } = next);
      await loop.submit({ kind: "members", members: next.members });
      await tunnelLog.attempt("network", device.repair);
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
