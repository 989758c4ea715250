// Checks that one MongoDB server can commit with the write concern "majority".
import { done, mapOutcome } from "../../../core/outcome.ts";
import type { CommitCheckDriver } from "../../contracts/commit-check.ts";
import { openMongodbClient } from "./client.ts";
import { resolveMongodbConnection } from "./connection-config.ts";
import { UNAUTHORIZED } from "./errors.ts";

const COLLECTION = "outlast_health";

export const mongodbCommitCheck: CommitCheckDriver = {
  async connect({ target, record, serverWaitMs }, signal) {
    const options = new Map([
      ...target.url.options,
      // Otherwise the driver would discover the replica set, and write to another site's primary.
      ["directConnection", "true"],
      // Closing the driver does not close a connection that is still in its handshake.
      ["connectTimeoutMS", String(2 * serverWaitMs)],
    ]);
    const config = await resolveMongodbConnection({ ...target, url: { ...target.url, options } });
    const client = openMongodbClient(config);
    const end = () => void client[Symbol.asyncDispose]();
    const ready = await client.ready(signal);
    if (ready.kind !== "done") {
      end();
      return ready;
    }
    return done({
      async commit(value, commitSignal) {
        const command = {
          update: COLLECTION,
          updates: [{ q: { _id: record }, u: { $set: { checkedAt: value } }, upsert: true }],
          writeConcern: { w: "majority", wtimeout: serverWaitMs },
          maxTimeMS: 2 * serverWaitMs,
        };
        const written = await client.command(config.database, command, commitSignal);
        // A standalone server is its own majority, and reports no operation time.
        return mapOutcome(written, (reply) => ({ isLocalOnly: reply["operationTime"] === undefined }));
      },
      isClosed: () => false, // the driver reconnects to the same server
      end,
    });
  },
  failureCodes: {
    [`MONGODB_${UNAUTHORIZED}`]: "COMMIT_CHECK_WRITE_DENIED",
    MONGODB_10107: "COMMIT_CHECK_READ_ONLY", // NotWritablePrimary
    NO_SERVER_SELECTED: "COMMIT_CHECK_UNREACHABLE",
  },
  setUp: (user) =>
    `db.createRole({role: "outlastHealth", privileges: [{resource: {db: db.getName(), collection: "${COLLECTION}"}, actions: ["insert", "update"]}], roles: []}); db.grantRolesToUser(${JSON.stringify(user)}, ["outlastHealth"])`,
};
