// The part of Fastify that the agent's routes use, without sockets, so that the production routes answer every request.
import type { SimulatedProcess } from "./machine.ts";

interface HttpRequest {
  readonly path: string;
  /** JSON. Undefined for a GET request. */
  readonly body: string | undefined;
  readonly headers: Readonly<Record<string, string>>;
  readonly ip: string;
}

export interface HttpServer {
  readonly process: SimulatedProcess;
  handle(request: HttpRequest, respond: (response: { status: number; text: string }) => void): void;
}

type Handler = (request: object, reply: object) => unknown;

export function newHttpServer(process: SimulatedProcess, enter: <T>(action: () => T) => T) {
  const routes = new Map<string, Handler>();
  let onRequest: Handler | null = null;
  let listeningPort = 0;

  const handle: HttpServer["handle"] = ({ path, body, headers, ip }, respond) => {
    const method = body === undefined ? "GET" : "POST";
    const idAt = path.lastIndexOf("/") + 1;
    const handler = routes.get(`${method} ${path}`) ?? routes.get(`${method} ${path.slice(0, idAt)}:id`);
    if (handler === undefined) return respond({ status: 404, text: "{}" });
    let status = 200;
    let isAnswered = false;
    const reply = {
      raw: {
        closed: false,
        once: (_event: "close", listener: () => void) => process.clock.setTimer(1, listener),
      },
      code(code: number) {
        status = code;
        return reply;
      },
      header: () => reply,
      send(value: unknown) {
        isAnswered = true;
        respond({ status, text: JSON.stringify(value) });
      },
    };
    const parsedBody: unknown = body === undefined ? undefined : JSON.parse(body);
    const request = { raw: {}, headers, ip, body: parsedBody, params: { id: path.slice(idAt) }, query: {} };
    enter(async () => {
      void onRequest?.({ ...request, method, url: path }, reply); // The hook answers at once, or not at all.
      if (!isAnswered) await handler(request, reply);
    }).catch((cause: unknown) => {
      process.machine.world.trace(process.machine.name, `HTTP 500 for ${path}: ${String(cause)}`);
      reply.code(500).send({ message: String(cause) });
    });
  };

  const route =
    (method: string) =>
    (path: string, ...rest: readonly unknown[]) =>
      routes.set(`${method} ${path}`, rest.at(-1) as Handler);

  return {
    get: route("GET"),
    post: route("POST"),
    addHook: (_name: "onRequest", hook: Handler) => void (onRequest = hook),
    async listen({ port }: { readonly port: number }) {
      listeningPort = port;
      const server: HttpServer = { process, handle };
      process.machine.listeners.set(port, server);
    },
    close: async () => void process.machine.listeners.delete(listeningPort),
  };
}
