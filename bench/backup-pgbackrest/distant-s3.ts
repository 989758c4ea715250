// Starts MinIO with TLS behind a relay that adds a round trip, as a repository in another region has.
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { makeDirectory } from "../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../src/platform/runtime/process.ts";
import { startMinio } from "../../test/storage/backup/minio-server.ts";
import { freePort } from "../../test/storage/volumes/free-port.ts";

export const KEYS = { AWS_ACCESS_KEY_ID: "admin", AWS_SECRET_ACCESS_KEY: "admin-secret" };
export const ROUND_TRIP_MS = 40;
/** Linux lets a connection have about twice this in flight for each round trip. */
const IN_FLIGHT_BYTES = 2 * 2 ** 20;

export interface DistantS3 extends AsyncDisposable {
  readonly port: number;
  readonly certificateFile: string;
  /** Where MinIO keeps the bucket "bench", with a directory for each object. */
  readonly bucketDirectory: string;
  /** Copies a directory into the bucket, without the round trip. */
  upload(directory: string, prefix: string): Promise<unknown>;
  outlastEnvironment(prefix: string): Record<string, string>;
}

function relay(from: Socket, to: Socket): void {
  let inFlightBytes = 0;
  from.on("data", (chunk: Buffer) => {
    inFlightBytes += chunk.length;
    if (inFlightBytes > IN_FLIGHT_BYTES) from.pause();
    const delivered = () => {
      inFlightBytes -= chunk.length;
      if (inFlightBytes <= IN_FLIGHT_BYTES) from.resume();
    };
    setTimeout(() => to.write(chunk, delivered), ROUND_TRIP_MS / 2);
  });
  from.on("end", () => setTimeout(() => to.end(), ROUND_TRIP_MS / 2));
}

export async function startDistantS3(root: string, signal: AbortSignal): Promise<DistantS3> {
  const certificates = await makeDirectory(join(root, "certs"));
  const certificateFile = join(certificates, "public.crt");
  const request =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost";
  const files = ["-keyout", join(certificates, "private.key"), "-out", certificateFile];
  await runCommandOk(["openssl", ...request.split(" "), ...files], { signal });
  const [nearPort, port] = [await freePort(), await freePort()];
  await using stack = new AsyncDisposableStack();
  const minio = stack.use(await startMinio(`127.0.0.1:${nearPort}`, root, signal));
  await minio.mc("mb", "--region", "eu-west-1", "m/bench");
  const options = { allowHalfOpen: true, noDelay: true };
  const server = createServer(options, (client) => {
    const upstream = connect({ ...options, host: "127.0.0.1", port: nearPort });
    for (const socket of [client, upstream])
      socket.on("error", () => [client, upstream].map((each) => each.destroy()));
    relay(upstream, client);
    setTimeout(() => relay(client, upstream), ROUND_TRIP_MS); // TCP's handshake
  }).listen(port, "127.0.0.1");
  stack.defer(() => void server.close());
  const started = stack.move();
  const bucketDirectory = join(root, "objects", "bench");
  return {
    port,
    certificateFile,
    bucketDirectory,
    upload: (directory, prefix) => minio.mc("mirror", "--quiet", directory, `m/bench/${prefix}`),
    outlastEnvironment: (prefix) => ({
      ...KEYS,
      OUTLAST_REPOSITORY: `s3:https://localhost:${port}/bench/${prefix}`,
      RESTIC_CACERT: certificateFile,
      NODE_EXTRA_CA_CERTS: certificateFile,
    }),
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  };
}
