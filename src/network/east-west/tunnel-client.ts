// Queries a running tunnel member, and asks it to measure a path or to rotate its key.
import { open } from "node:fs/promises";
import type { z } from "zod";
import {
  type KeyRotation,
  rotateResponseSchema,
  TUNNEL_ROUTES,
  type TunnelPath,
  tunnelPathSchema,
  tunnelProblemSchema,
  type TunnelStatus,
  tunnelStatusSchema,
} from "../../core/api/tunnel.ts";
import { TOO_OLD } from "../../core/api/oldest-release.ts";
import { done, externalCode, type Outcome } from "../../core/outcome.ts";
import { hostPort } from "../../core/text/host-port.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { requestErrorMessage } from "../../platform/protocols/http/client.ts";
import {
  type HttpRequestOptions,
  type HttpResponse,
  jsonPost,
  requestText,
} from "../../platform/protocols/http/request.ts";
import { TUNNEL_STATUS_PORT } from "./member.ts";
import { readTunnelSecrets, signWithSecret } from "./secret.ts";

/** An address on which the member serves its status, or its state directory on this machine. */
export type TunnelLocation = { readonly address: string } | { readonly directory: string };

const RESPONSE_MAX_BYTES = 1024 * 1024;
const STATUS_TIMEOUT_MS = 5_000;
/** Longer than the member's own limits for a measurement and a rotation. */
const ACTION_TIMEOUT_MS = 60_000;

/** The socket in an open directory. The directory's own path may exceed the 108 bytes of a socket address. */
export const tunnelSocketPath = (directoryDescriptor: number): string =>
  `/proc/self/fd/${directoryDescriptor}/tunnel.sock`;

async function send(
  location: TunnelLocation,
  path: string,
  options: HttpRequestOptions,
): Promise<HttpResponse> {
  const request = (host: string, socket: HttpRequestOptions = {}) =>
    requestText(`http://${host}${path}`, { ...options, ...socket, agent: false }, RESPONSE_MAX_BYTES);
  if ("address" in location) return await request(hostPort(location.address, TUNNEL_STATUS_PORT));
  await using directory = await open(location.directory);
  return await request("localhost", { socketPath: tunnelSocketPath(directory.fd) });
}

const describeLocation = (location: TunnelLocation): string =>
  "address" in location ? hostPort(location.address, TUNNEL_STATUS_PORT) : location.directory;

async function call<T>(
  location: TunnelLocation,
  path: string,
  schema: z.ZodType<T>,
  options: HttpRequestOptions,
): Promise<Outcome<T>> {
  const unavailable = (reason: string): Outcome<T> => ({
    kind: "unknown",
    failure: {
      code: "TUNNEL_UNAVAILABLE",
      definite: false,
      what: `the tunnel process ${reason}`,
      where: describeLocation(location),
      next: "check that the tunnel is running on that member, and that this machine has a link to it",
    },
  });
  let response: HttpResponse;
  try {
    response = await send(location, path, options);
  } catch (cause) {
    return unavailable(
      `did not answer: ${requestErrorMessage(cause).replace(/\/proc\/self\/fd\/\d+\//, "")}`,
    );
  }
  const body = parseJsonOrNull(response.text);
  const value = schema.safeParse(body);
  if (response.status === 200 && value.success) return done(value.data);
  if (response.status === 200) return unavailable(`sent an incomplete response: it probably ${TOO_OLD}`);
  const problem = tunnelProblemSchema.safeParse(body);
  if (!problem.success) return unavailable(`sent an unexpected response (HTTP ${response.status})`);
  const definite = response.status < 500;
  const failure = { ...problem.data, code: externalCode(problem.data.code), definite };
  return { kind: definite ? "failed" : "unknown", failure };
}

const within = (ms: number, signal: AbortSignal): HttpRequestOptions => ({
  signal: AbortSignal.any([signal, AbortSignal.timeout(ms)]),
});

export const fetchTunnelStatus = (
  location: TunnelLocation,
  signal: AbortSignal,
): Promise<Outcome<TunnelStatus>> =>
  call(location, TUNNEL_ROUTES.status, tunnelStatusSchema, within(STATUS_TIMEOUT_MS, signal));

/** Has the member measure loss, round trip and the largest packet on its link to `peer`. */
export const measureTunnelPath = (
  location: TunnelLocation,
  peer: string,
  signal: AbortSignal,
): Promise<Outcome<TunnelPath>> =>
  call(
    location,
    `${TUNNEL_ROUTES.path}?peer=${encodeURIComponent(peer)}`,
    tunnelPathSchema,
    within(ACTION_TIMEOUT_MS, signal),
  );

/**
 * Replaces the member's key. It is done once every link that was up carries traffic again. Rotate one member at a time:
 * if both ends of a link change at once, the link pauses for longer.
 */
export async function rotateTunnelKey(
  location: TunnelLocation,
  secretFile: string,
  signal: AbortSignal,
): Promise<Outcome<KeyRotation>> {
  const secrets = await readTunnelSecrets(secretFile);
  if (secrets.kind !== "done") return secrets;
  const status = await fetchTunnelStatus(location, signal);
  if (status.kind !== "done") return status;
  const { network, publicKey: replace } = status.value;
  const proof = signWithSecret(secrets.value, { network, purpose: "rotate" }, Buffer.from(replace));
  return await call(location, TUNNEL_ROUTES.rotate, rotateResponseSchema, {
    ...jsonPost(JSON.stringify({ replace, proof: proof.toString("base64") })),
    ...within(ACTION_TIMEOUT_MS, signal),
  });
}
