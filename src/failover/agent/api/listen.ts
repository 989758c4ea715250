// Opens the agent's port, for its API or for a site that waits to be added.
import type { FastifyInstance } from "fastify";
import type { SiteIdentity } from "../../../core/api/applied-plan.ts";
import { OutlastError } from "../../../core/outcome.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";

/** Throws OutlastError (PORT_IN_USE, LISTEN_REFUSED). */
export async function listenAsAgent(
  app: FastifyInstance,
  { name, address }: SiteIdentity,
): Promise<AsyncDisposable> {
  try {
    await app.listen({ host: address, port: PORTS.agent });
  } catch (cause) {
    await app.close();
    const code = (cause as NodeJS.ErrnoException).code;
    throw new OutlastError({
      code: code === "EADDRINUSE" ? "PORT_IN_USE" : "LISTEN_REFUSED",
      definite: true,
      what:
        code === "EADDRINUSE"
          ? "another process is listening on this port"
          : `cannot listen on this address: ${errorMessage(cause)}`,
      where: `agent of ${name}, ${hostPort(address, PORTS.agent)}`,
      next: "stop the other process ('ss -ltnp' shows it), or give the site an address of this host",
      cause,
    });
  }
  return { [Symbol.asyncDispose]: () => app.close() };
}
