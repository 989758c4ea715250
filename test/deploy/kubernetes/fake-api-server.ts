// A fake API server with the features that the operator uses: list, watch and server-side apply. It has no schema, so
// it accepts objects that a real server rejects. slow/ runs the same scenarios against a real server.
import { randomUUID } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import { issueCa, issueCertificate } from "../../../src/platform/certificates/issue.ts";
import type { KubernetesConnection } from "../../../src/deploy/kubernetes/api-client.ts";

type Fields = Record<string, unknown>;
interface StoredObject extends Fields {
  metadata: Fields & { name: string; namespace?: string; labels?: Record<string, string> };
}

export interface FakeApiServer extends AsyncDisposable {
  readonly connection: KubernetesConnection;
  /** Returns `answer` for writes and lists of paths that end in `end`. null removes the override. */
  refuse(end: string, answer: { readonly status: number; readonly body: object } | null): void;
  /** Closes all connections, including watches. */
  cut(): void;
  /** Makes every watcher list its objects again. */
  expireWatches(): void;
}

/** Parses a path such as "/apis/apps/v1/namespaces/shop/statefulsets/x/status". */
const PATH =
  /^(?<base>\/api\/v1|\/apis\/[^/]+\/[^/]+)(?:\/namespaces\/(?<namespace>[^/]+))?\/(?<plural>[^/]+)(?:\/(?<name>[^/]+))?(?:\/(?<part>status))?$/;

const isFields = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);
const merged = (old: unknown, next: unknown): unknown =>
  isFields(old) && isFields(next)
    ? {
        ...old,
        ...Object.fromEntries(Object.entries(next).map(([key, value]) => [key, merged(old[key], value)])),
      }
    : next;

export async function startFakeApiServer(): Promise<FakeApiServer> {
  const term = { from: new Date(), days: 1 };
  const authority = await issueCa("test", term);
  const holder = { name: "server", directory: "server", addresses: ["127.0.0.1"], dnsNames: [] };
  const { certificate, key } = await issueCertificate(holder, "test", authority, term);
  const all = new Map<string, StoredObject>();
  const watches = new Set<{
    readonly collection: string;
    readonly selector: string;
    readonly answer: ServerResponse;
  }>();
  const refused = new Map<string, { readonly status: number; readonly body: object }>();
  let version = 1;

  const matchesSelector = ({ metadata }: StoredObject, selector: string) => {
    const [name = "", value] = selector.split("=");
    return selector === "" || metadata.labels?.[name] === value;
  };
  const past: {
    readonly version: number;
    readonly type: string;
    readonly collection: string;
    readonly object: StoredObject;
  }[] = [];
  const notifyWatchers = (type: string, collection: string, object: StoredObject) => {
    past.push({ version, type, collection, object });
    for (const watch of watches)
      if (watch.collection === collection && matchesSelector(object, watch.selector))
        watch.answer.write(`${JSON.stringify({ type, object })}\n`);
  };

  function write(
    path: string,
    collection: string,
    submitted: StoredObject,
  ): { status: number; body: object } {
    const old = all.get(path);
    const expected = (submitted as StoredObject).metadata?.["resourceVersion"];
    if (old !== undefined && expected && expected !== old.metadata["resourceVersion"])
      return { status: 409, body: { reason: "Conflict", message: "the object has been modified" } };
    const next = merged(old ?? {}, submitted) as StoredObject;
    if (old !== undefined && isDeepStrictEqual(next, old)) return { status: 200, body: old };
    version += 1;
    const isSame = JSON.stringify(old?.["spec"]) === JSON.stringify(next["spec"]);
    const generation = Number(old?.metadata["generation"] ?? 0) + (isSame ? 0 : 1);
    const uid = old?.metadata["uid"] ?? randomUUID(); // The operator caches plans by UID, across servers.
    const stored = {
      ...next,
      metadata: { ...next.metadata, generation, uid, resourceVersion: String(version) },
    };
    all.set(path, stored);
    notifyWatchers(old === undefined ? "ADDED" : "MODIFIED", collection, stored);
    return { status: old === undefined ? 201 : 200, body: stored };
  }

  async function answerTo(request: IncomingMessage, answer: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? "", "https://a.test");
    const { base, namespace, plural = "", name, part } = PATH.exec(url.pathname)?.groups ?? {};
    const collection = `${base}/${plural}`;
    const path = `${collection}/${namespace ?? ""}/${name}`;
    const respond = ({ status, body }: { status: number; body: object }) =>
      void answer.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
    const selector = url.searchParams.get("labelSelector") ?? "";
    const no = [...refused].find(([end]) => url.pathname.endsWith(end))?.[1];
    if (url.searchParams.has("watch") && no === undefined) {
      answer.writeHead(200);
      answer.flushHeaders();
      const from = Number(url.searchParams.get("resourceVersion"));
      for (const { type, object, ...event } of past)
        if (event.version > from && event.collection === collection && matchesSelector(object, selector))
          answer.write(`${JSON.stringify({ type, object })}\n`);
      const watch = { collection, selector, answer };
      watches.add(watch);
      answer.on("close", () => watches.delete(watch));
      return;
    }
    if (request.method === "PATCH") {
      const submitted = JSON.parse(await text(request)) as StoredObject;
      return respond(no ?? write(path, collection, submitted));
    }
    if (name !== undefined) {
      const found = all.get(path);
      const exists = found !== undefined && part === undefined;
      const absent = { message: "not found", reason: "NotFound", details: { name } };
      return respond(exists ? { status: 200, body: found } : { status: 404, body: absent });
    }
    if (no !== undefined) return respond(no);
    const items = [...all].filter(
      ([key, one]) => key.startsWith(`${collection}/`) && matchesSelector(one, selector),
    );
    respond({
      status: 200,
      body: { metadata: { resourceVersion: String(version) }, items: items.map(([, one]) => one) },
    });
  }

  const server = createServer(
    { cert: certificate, key },
    (request, answer) => void answerTo(request, answer),
  );
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  const { port } = server.address() as AddressInfo;
  return {
    connection: {
      server: `https://127.0.0.1:${port}`,
      authority: authority.certificate,
      token: async () => "secret",
    },
    refuse: (end, answer) => void (answer === null ? refused.delete(end) : refused.set(end, answer)),
    cut: () => server.closeAllConnections(),
    expireWatches() {
      for (const { answer } of watches)
        answer.end(`${JSON.stringify({ type: "ERROR", object: { code: 410 } })}\n`);
      watches.clear();
    },
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await new Promise((resolve) => {
        server.close(resolve);
      });
    },
  };
}
