// Checks that one etcd member can commit.
//
// Every put adds a revision, and a cluster that is never compacted would reach its quota. The check therefore sends a
// transaction that puts its key only if the key is absent. A transaction that contains a put goes through the Raft log,
// needs the write permission and fails under the NOSPACE alarm, whichever branch it takes.
import { done, mapOutcome } from "../../../core/outcome.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  KV,
} from "../../../platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import type { CommitCheckDriver } from "../../contracts/commit-check.ts";
import { failureOutcome } from "../../shared/failures.ts";
import { etcdDialer, PERMISSION_DENIED_CODE } from "./connect.ts";
import { resolveEtcdConnection } from "./connection-config.ts";
import { encodeUtf8 } from "./keys.ts";

const PREFIX = "/outlast/health/";
/** Ends the location of the linearizable read with which the dialer waits for a leader. */
const READ_METHOD = `${KV.name}.${KV.method.range.name}`;

export const etcdCommitCheck: CommitCheckDriver = {
  async connect({ target, record }, signal) {
    const opened = await etcdDialer(await resolveEtcdConnection(target))(signal);
    if (opened.kind !== "done") {
      const { failure } = opened;
      const lacksQuorum = failure.code === "ENGINE_TIMED_OUT" && failure.where.endsWith(READ_METHOD);
      return lacksQuorum ? failureOutcome({ ...failure, code: "COMMIT_CHECK_NOT_ACKNOWLEDGED" }) : opened;
    }
    const { call, ended, end } = opened.value;
    const key = encodeUtf8(PREFIX + record);
    const isAbsent = {
      key,
      result: Compare_CompareResult.EQUAL,
      target: Compare_CompareTarget.VERSION,
      targetUnion: { case: "version" as const, value: 0n },
    };
    return done({
      async commit(value, commitSignal) {
        const put = { request: { case: "requestPut" as const, value: { key, value: encodeUtf8(value) } } };
        const transaction = { compare: [isAbsent], success: [put] };
        const written = await call(KV.method.txn, transaction, { signal: commitSignal });
        return mapOutcome(written, () => ({ isLocalOnly: false }));
      },
      isClosed: ended,
      end,
    });
  },
  failureCodes: {
    ENGINE_AUTHENTICATION_FAILED_INVALID_USER_ID_OR_PASSWORD: "COMMIT_CHECK_LOGIN_REFUSED",
    ENGINE_USER_NAME_IS_EMPTY: "COMMIT_CHECK_LOGIN_REFUSED",
    [PERMISSION_DENIED_CODE]: "COMMIT_CHECK_WRITE_DENIED",
    ENGINE_RPC_NOT_SUPPORTED_FOR_LEARNER: "COMMIT_CHECK_READ_ONLY",
    ENGINE_NO_LEADER: "COMMIT_CHECK_NOT_ACKNOWLEDGED",
    ENGINE_LEADER_CHANGED: "COMMIT_CHECK_NOT_ACKNOWLEDGED",
    ENGINE_REQUEST_TIMED_OUT: "COMMIT_CHECK_NOT_ACKNOWLEDGED",
    ENGINE_CONNECTION_LOST: "COMMIT_CHECK_UNREACHABLE",
    ENGINE_NOT_CONNECTED: "COMMIT_CHECK_UNREACHABLE",
  },
  setUp: (user) =>
    `etcdctl role add outlast-health; etcdctl role grant-permission outlast-health --prefix=true readwrite ${PREFIX}; etcdctl user grant-role ${user} outlast-health`,
};
