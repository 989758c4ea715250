// Raft as etcd runs it: pre-vote, check-quorum, read index, forwarded proposals, leadership transfer, learners, and
// membership changes that take effect when they are applied. An append carries a reference to the leader's whole log, which
// saves only the probing for a follower's position.
import { PORTS } from "../../../../src/core/plan/plan.ts";
import type { SimulatedProcess } from "./machine.ts";
import type { Network } from "./network.ts";

export interface RaftMember {
  readonly id: number;
  /** Empty until an added member has started. */
  readonly name: string;
  readonly address: string;
  readonly isLearner: boolean;
  readonly hasStarted: boolean;
}

export type RaftCommand<Data> =
  | { readonly kind: "data"; readonly data: Data }
  | { readonly kind: "empty" }
  | { readonly kind: "publish"; readonly id: number; readonly name: string }
  | { readonly kind: "add"; readonly member: RaftMember }
  | { readonly kind: "promote" | "remove"; readonly id: number };

interface Entry<Data> {
  readonly term: number;
  readonly command: RaftCommand<Data>;
}

/** A member's files. Entries beyond `durable` are lost at the next start. */
export interface RaftFiles<Data> {
  readonly clusterId: string;
  readonly id: number;
  readonly founders: readonly RaftMember[];
  term: number;
  vote: number | null;
  /** Only appended to. A truncation replaces the array, because messages in flight refer to it. */
  log: Entry<Data>[];
  durable: number;
  commit: number;
}

type Message<Data> =
  | { kind: "append"; log: readonly Entry<Data>[]; length: number; commit: number; round: number }
  | { kind: "appended"; match: number; round: number }
  | { kind: "campaign"; isPreVote: boolean; isTransfer: boolean; lastTerm: number; length: number }
  | { kind: "vote"; isPreVote: boolean }
  | { kind: "propose"; command: RaftCommand<Data> }
  | { kind: "read"; onIndex: (index: number) => void }
  | { kind: "read-index"; index: number; onIndex: (index: number) => void }
  | { kind: "take-over" | "removed" | "hello" };

interface Envelope<Data> {
  readonly clusterId: string;
  readonly from: Pick<RaftMember, "id" | "address">;
  readonly to: number;
  readonly term: number;
  readonly message: Message<Data>;
}

export interface RaftOptions<Data, Result> {
  readonly process: SimulatedProcess;
  readonly network: Network;
  readonly files: RaftFiles<Data>;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly apply: (data: Data) => Result;
}

export interface RaftNode<Data, Result> {
  readonly process: SimulatedProcess;
  readonly files: RaftFiles<Data>;
  readonly startedAtMs: number;
  members(): readonly RaftMember[];
  leader(): number | null;
  leaderlessMs(): number;
  /** On the leader: whether that member has nearly the whole log. */
  isCaughtUp(id: number): boolean;
  /** `onApplied` is never called if the proposal is dropped. */
  propose(command: RaftCommand<Data>, onApplied: (result: Result | null) => void): void;
  /** Reports true once a linearizable read can be served, and false if the leader changes first. */
  read(onReady: (isReady: boolean) => void): void;
  /** `onChange` is called at the next change of the leader. */
  transfer(to: number, onChange: () => void): void;
  receive(envelope: Envelope<Data>): void;
}

const REMOVED = "the member has been permanently removed from the cluster";

function changeMembers(members: readonly RaftMember[], command: RaftCommand<unknown>): readonly RaftMember[] {
  const update = (id: number, change: Partial<RaftMember>) =>
    members.map((each) => (each.id === id ? { ...each, ...change } : each));
  if (command.kind === "publish") return update(command.id, { name: command.name, hasStarted: true });
  if (command.kind === "promote") return update(command.id, { isLearner: false });
  if (command.kind === "remove") return members.filter(({ id }) => id !== command.id);
  if (command.kind !== "add") return members;
  const { address, isLearner } = command.member;
  const isRejected = members.some((each) => each.address === address || (isLearner && each.isLearner));
  return isRejected ? members : [...members, command.member];
}

const isMembershipChange = ({ kind }: RaftCommand<unknown>): boolean =>
  kind === "add" || kind === "promote" || kind === "remove";

export function startRaft<Data, Result>(options: RaftOptions<Data, Result>): RaftNode<Data, Result> {
  const { process, network, files, heartbeatMs, electionMs } = options;
  const { machine } = process;
  const { time, random } = machine.world;
  const self = { id: files.id, address: machine.address };
  files.log = files.log.slice(0, files.durable);
  files.commit = Math.min(files.commit, files.durable);
  let members = files.founders;
  let voters = members;
  const removedIds = new Set<number>();
  let role: "follower" | "pre-candidate" | "candidate" | "leader" = "follower";
  let leader: Envelope<Data>["from"] | null = null;
  let [applied, round, lastChangeIndex] = [0, 0, 0];
  let [heardAtMs, leaderChangedAtMs, electionAtMs] = [Number.NEGATIVE_INFINITY, time.nowMs(), 0];
  let votes = new Set<number>();
  let progress = new Map<number, { match: number; round: number; heardAtMs: number }>();
  let transfer: { readonly to: number; readonly untilMs: number } | null = null;
  let unconfirmedReads: { readonly round: number; readonly confirm: () => void }[] = [];
  let unappliedReads: { readonly index: number; readonly onReady: () => void }[] = [];
  const leaderListeners = new Set<() => void>();
  const proposals = new Map<RaftCommand<Data>, (result: Result | null) => void>();

  const isQuorum = (holds: (id: number) => boolean) =>
    2 * voters.filter(({ id }) => holds(id)).length > voters.length;
  const postponeElection = () => {
    electionAtMs =
      time.nowMs() + electionMs + heartbeatMs * (random.below(electionMs / heartbeatMs) + random.next() - 1);
  };

  function send(to: Envelope<Data>["from"], message: Message<Data>, term = files.term): void {
    const envelope = { clusterId: files.clusterId, from: self, to: to.id, term, message };
    if (to.id === self.id) return receive(envelope);
    network.send<RaftNode<Data, Result>>(machine, network.machineAt(to.address), PORTS.storePeer, (peer) =>
      peer.receive(envelope),
    );
  }

  function sync(onDurable: () => void): void {
    const { log } = files;
    const { length } = log;
    process.after(machine.syncMs(), () => {
      if (machine.diskError !== null)
        return process.exit(`failed to save Raft hard state: ${machine.diskError}`);
      if (files.log !== log) return;
      files.durable = Math.max(files.durable, length);
      onDurable();
    });
  }

  function setLeader(next: typeof leader): void {
    if (next?.id === leader?.id) return;
    [leader, leaderChangedAtMs] = [next, time.nowMs()];
    for (const listener of leaderListeners) listener();
    leaderListeners.clear();
  }

  function follow(term: number, next: typeof leader): void {
    if (term > files.term) [files.term, files.vote] = [term, null];
    [role, transfer, unconfirmedReads] = ["follower", null, []];
    setLeader(next);
    postponeElection();
  }

  function applyCommitted(): void {
    for (
      let entry = files.log[applied];
      applied < files.commit && entry !== undefined;
      entry = files.log[applied]
    ) {
      const { command } = entry;
      applied += 1;
      const result = command.kind === "data" ? options.apply(command.data) : null;
      if (command.kind !== "data") {
        members = changeMembers(members, command);
        voters = members.filter(({ isLearner }) => !isLearner);
      }
      proposals.get(command)?.(result);
      proposals.delete(command);
      if (command.kind !== "remove") continue;
      removedIds.add(command.id);
      if (command.id === self.id) process.after(1, () => process.exit(REMOVED));
    }
    if (unappliedReads.length === 0) return;
    const due = unappliedReads.filter(({ index }) => index <= applied);
    unappliedReads = unappliedReads.filter(({ index }) => index > applied);
    for (const { onReady } of due) onReady();
  }

  function broadcast(): void {
    const { log, commit } = files;
    for (const member of members)
      if (member.id !== self.id) send(member, { kind: "append", log, length: log.length, commit, round });
  }

  function advance(): void {
    if (role !== "leader") return;
    const matchOf = (id: number) => (id === self.id ? files.durable : (progress.get(id)?.match ?? 0));
    let index = files.log.length;
    while (index > files.commit && !isQuorum((id) => matchOf(id) >= index)) index -= 1;
    if (index > files.commit && files.log[index - 1]?.term === files.term) {
      files.commit = index;
      broadcast();
      applyCommitted();
    }
    if (files.log[files.commit - 1]?.term !== files.term) return;
    for (let read = unconfirmedReads[0]; read !== undefined; read = unconfirmedReads[0]) {
      const wanted = read.round;
      if (!isQuorum((id) => id === self.id || (progress.get(id)?.round ?? 0) >= wanted)) break;
      unconfirmedReads.shift();
      read.confirm();
    }
  }

  function append(command: RaftCommand<Data>): void {
    if (transfer !== null || (isMembershipChange(command) && lastChangeIndex > applied)) return;
    files.log.push({ term: files.term, command });
    if (isMembershipChange(command)) lastChangeIndex = files.log.length;
    broadcast();
    sync(advance);
  }

  function campaign(isPreVote: boolean, isTransfer = false): void {
    role = isPreVote ? "pre-candidate" : "candidate";
    if (!isPreVote) [files.term, files.vote] = [files.term + 1, self.id];
    votes = new Set();
    setLeader(null);
    postponeElection();
    const term = files.term + Number(isPreVote);
    const log = { lastTerm: files.log.at(-1)?.term ?? 0, length: files.log.length };
    const request = () => {
      for (const voter of voters)
        send(
          voter,
          voter.id === self.id
            ? { kind: "vote", isPreVote }
            : { kind: "campaign", isPreVote, isTransfer, ...log },
          term,
        );
    };
    if (isPreVote) request();
    else sync(request);
  }

  function countVote(id: number): void {
    votes.add(id);
    if (!isQuorum((each) => votes.has(each))) return;
    if (role === "pre-candidate") return campaign(false);
    [role, progress, lastChangeIndex] = ["leader", new Map(), files.log.length];
    setLeader(self);
    append({ kind: "empty" });
  }

  function acceptEntries(
    from: Envelope<Data>["from"],
    message: Extract<Message<Data>, { kind: "append" }>,
  ): void {
    const { log, length } = message;
    let common = Math.min(files.log.length, length);
    while (common > 0 && files.log[common - 1]?.term !== log[common - 1]?.term) common -= 1;
    if (common < length && common < files.log.length)
      [files.log, files.durable] = [files.log.slice(0, common), Math.min(files.durable, common)];
    if (common < length) files.log.push(...log.slice(common, length));
    files.commit = Math.max(files.commit, Math.min(message.commit, length));
    const { term } = files;
    const acknowledge = () => send(from, { kind: "appended", match: length, round: message.round }, term);
    if (files.durable >= length) acknowledge();
    else sync(acknowledge);
    applyCommitted();
  }

  function considerVote(
    { from, term }: Envelope<Data>,
    request: Extract<Message<Data>, { kind: "campaign" }>,
  ): void {
    const hasLeader = role === "leader" || (leader !== null && time.nowMs() - heardAtMs < electionMs);
    if (term < files.term) return send(from, { kind: "hello" });
    if (hasLeader && !request.isTransfer) return;
    if (!request.isPreVote && term > files.term) follow(term, null);
    const isUpToDate =
      (request.lastTerm - (files.log.at(-1)?.term ?? 0) || request.length - files.log.length) >= 0;
    if (!isUpToDate || (term === files.term && (files.vote ?? from.id) !== from.id)) return;
    if (request.isPreVote) return send(from, { kind: "vote", isPreVote: true }, term);
    files.vote = from.id;
    postponeElection();
    sync(() => send(from, { kind: "vote", isPreVote: false }, term));
  }

  function receive(envelope: Envelope<Data>): void {
    const { from, term, message } = envelope;
    if (envelope.clusterId !== files.clusterId) return;
    if (removedIds.has(from.id) && message.kind !== "removed") return send(from, { kind: "removed" });
    if (envelope.to !== self.id) return;
    switch (message.kind) {
      case "removed":
        return process.exit(REMOVED);
      case "campaign":
        return considerVote(envelope, message);
      case "vote":
        if (
          role === (message.isPreVote ? "pre-candidate" : "candidate") &&
          term === files.term + Number(message.isPreVote)
        )
          countVote(from.id);
        return;
      case "append":
        if (term < files.term) return send(from, { kind: "hello" });
        follow(term, from);
        heardAtMs = time.nowMs();
        return acceptEntries(from, message);
      case "appended": {
        if (role !== "leader" || term !== files.term) return;
        const known = progress.get(from.id) ?? { match: 0, round: 0 };
        const match = Math.max(known.match, message.match);
        progress.set(from.id, {
          match,
          round: Math.max(known.round, message.round),
          heardAtMs: time.nowMs(),
        });
        if (transfer?.to === from.id && match === files.log.length) send(from, { kind: "take-over" });
        if (files.commit < files.log.length || unconfirmedReads.length > 0) advance();
        return;
      }
      case "propose":
        if (role === "leader") append(message.command);
        return;
      case "read":
        if (role !== "leader") return;
        round += 1;
        unconfirmedReads.push({
          round,
          confirm: () => send(from, { kind: "read-index", index: files.commit, onIndex: message.onIndex }),
        });
        broadcast();
        return advance();
      case "read-index":
        return message.onIndex(message.index);
      case "take-over":
        if (role === "follower" && term === files.term && voters.some(({ id }) => id === self.id))
          campaign(false, true);
        return;
      case "hello":
        if (term > files.term) follow(term, null);
        return;
      default:
        message satisfies never;
    }
  }

  function tick(): void {
    const nowMs = time.nowMs();
    if (role === "leader") {
      if (transfer !== null && nowMs > transfer.untilMs) transfer = null;
      const isActive = (id: number) =>
        id === self.id || nowMs - (progress.get(id)?.heardAtMs ?? leaderChangedAtMs) < 1.5 * electionMs;
      if (isQuorum(isActive)) broadcast();
      else follow(files.term, null);
    } else if (nowMs >= electionAtMs) {
      // A learner keeps its leader, however long that is silent.
      if (voters.some(({ id }) => id === self.id)) campaign(true);
      else for (const voter of voters) send(voter, { kind: "hello" }, 0);
      postponeElection();
    }
    process.after(
      role === "leader" ? heartbeatMs : Math.min(heartbeatMs * 2, Math.max(0, electionAtMs - nowMs)),
      tick,
    );
  }

  applyCommitted();
  postponeElection();
  process.after(heartbeatMs, tick);
  const node: RaftNode<Data, Result> = {
    process,
    files,
    startedAtMs: time.nowMs(),
    members: () => members,
    leader: () => leader?.id ?? null,
    leaderlessMs: () => (leader === null ? time.nowMs() - leaderChangedAtMs : 0),
    isCaughtUp: (id) => (progress.get(id)?.match ?? 0) >= 0.9 * files.log.length,
    propose(command, onApplied) {
      proposals.set(command, onApplied);
      if (leader !== null) send(leader, { kind: "propose", command });
    },
    read(onReady) {
      if (leader === null) return onReady(false);
      const fail = () => onReady(false);
      leaderListeners.add(fail);
      const onIndex = (index: number) => {
        unappliedReads.push({
          index,
          onReady: () => (leaderListeners.delete(fail) ? onReady(true) : undefined),
        });
        applyCommitted();
      };
      send(leader, { kind: "read", onIndex });
    },
    transfer(to, onChange) {
      transfer = { to, untilMs: time.nowMs() + electionMs };
      leaderListeners.add(onChange);
      broadcast();
    },
    receive,
  };
  machine.listeners.set(PORTS.storePeer, node);
  return node;
}
