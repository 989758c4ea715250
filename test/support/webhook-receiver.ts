// A local server that keeps the requests of webhooks and heartbeats.
import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { once } from "node:events";
import { text } from "node:stream/consumers";

/** Writes the URL files of a `notify` setting into `directory`. `status` is that of the next responses. */
export async function startWebhookReceiver(directory: string, host = "127.0.0.1") {
  const state = { status: 200, heartbeats: 0, bodies: [] as string[] };
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      if (request.method === "GET") state.heartbeats += 1;
      else state.bodies.push(body);
      response.writeHead(state.status, { location: "/elsewhere" }).end();
    });
  }).listen(0, host);
  await once(server, "listening");
  const url = `http://${host}:${(server.address() as AddressInfo).port}/secret-token`;
  const spec = {
    webhookFile: join(directory, "url"),
    heartbeatFile: join(directory, "url"),
    format: "json",
  } as const;
  const file = join(directory, "notify.yaml");
  await Promise.all([
    writeFile(spec.webhookFile, `\uFEFF${url}\r\n`),
    writeFile(file, JSON.stringify({ notify: spec })),
  ]);
  return Object.assign(state, {
    url,
    spec,
    file,
    messages: () => state.bodies.map((body) => JSON.parse(body)),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  });
}
