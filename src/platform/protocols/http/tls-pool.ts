// Keeps the TLS connections to other components for reuse, because a handshake costs far more than a request.
import type { Agent } from "node:https";
import { checkServerCertificate, clientTlsContext, crlGeneration } from "../../certificates/tls-identity.ts";
import { https } from "./request.ts";

/** Only a handshake finds that a certificate has expired or was replaced. */
const POOL_AGE_MAX_MS = 10_000;

/**
 * TLS sessions are not cached, so that every new connection is checked for a revoked certificate. That check is set on
 * the agent, because Node.js does not reuse the connection of a request that has its own.
 */
export const newTlsAgent = (maxSockets: number, idleMs?: number): Agent =>
  new https.Agent({
    keepAlive: true,
    timeout: idleMs, // Without it, Node.js ignores the server's Keep-Alive timeout.
    maxSockets,
    maxCachedSessions: 0,
    checkServerIdentity: checkServerCertificate,
  });

interface TlsPool {
  readonly agent: Agent;
  /** An agent would give a connection to a request with another client certificate. */
  readonly context: ReturnType<typeof clientTlsContext>;
  readonly crls: number;
  readonly expiresMs: number;
}

let pool: TlsPool | null = null;

/** Closes the idle connections now, and the others after their response. */
function retire(agent: Agent): void {
  agent.maxFreeSockets = 0;
  for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
}

/** Returns an agent whose connections were opened recently, with the caller's certificate and the current CRLs. */
export function sharedTlsAgent(nowMs: number): Agent {
  const [context, crls] = [clientTlsContext(), crlGeneration()];
  if (pool?.context === context && pool.crls === crls && nowMs < pool.expiresMs) return pool.agent;
  if (pool !== null) retire(pool.agent);
  pool = { agent: newTlsAgent(Infinity, POOL_AGE_MAX_MS), context, crls, expiresMs: nowMs + POOL_AGE_MAX_MS };
  return pool.agent;
}
