// Kafka's independent client. It reads back with the Java consumer. A producer's write gap would mostly reflect its own
// timeouts, so each write is instead offered to all brokers at once, and only a leader accepts it.
import { Connection, produceV11, ResponseError } from "@platformatic/kafka";
import type { ConnectIndependentClient } from "../independent-client.ts";
import { readBackInJava } from "./java.ts";

const PORT = 9092;
const CLIENT_ID = "independent";
/** Both read-backs skip records with this key. */
const KEY = Buffer.from("end-of-listing");

export const connect: ConnectIndependentClient = async ({ addresses, run, options }) => {
  // The client shares the run's partition. After an election, a follower whose first fetch comes too early retries only
  // that partition, after replica.fetch.backoff.ms, so the write gaps of two partitions can differ by a second.
  const topic = `outlast-measure-${run}`;
  const servers = addresses.map((host) => `${host}:${PORT}`);
  const acks = options["acks"] === "1" ? 1 : -1;
  const idle = new Map(addresses.map((host) => [host, [] as Connection[]]));

  async function offer(host: string, id: string): Promise<void> {
    const connection =
      idle.get(host)?.pop() ??
      new Connection(CLIENT_ID, { connectTimeout: 1_000, requestTimeout: 1_000 }).on(
        "error",
        () => undefined,
      );
    if (connection.status === "none") await connection.connect(host, PORT);
    try {
      await produceV11.api.async(connection, acks, 30_000, [
        { topic, partition: 0, key: KEY, value: Buffer.from(id) },
      ]);
    } catch (cause) {
      // A broker handles a connection's requests in turn, so one that has timed out would hold up the next.
      if (!(cause instanceof ResponseError)) connection.socket.destroy();
      throw cause;
    } finally {
      if (connection.isConnected() && !connection.socket.destroyed) idle.get(host)?.push(connection);
    }
  }

  return {
    write: (id) => Promise.any(addresses.map((host) => offer(host, id))),
    readBack: () => readBackInJava(options["java"] ?? "", "KafkaReadBack.java", servers.join(), topic),
  };
};
