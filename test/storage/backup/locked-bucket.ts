// A model of an S3 bucket with Object Lock, as the Amazon S3 User Guide describes it: a default retention counts from an
// object's creation, a date can only move later, COMPLIANCE cannot become GOVERNANCE, and each request needs its permission.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { systemClock } from "../../../src/platform/runtime/clock.ts";
import { repositoryObjectLock } from "../../../src/storage/backup/s3/object-lock.ts";

export const DAY_MS = 86_400_000;

/** The policy that the backup guide prints. */
export const guidePolicy = (): string =>
  /```json\n(\{\n {2}"Version": "2012-10-17"[^`]*)```/.exec(
    readFileSync("docs/how-to/backup.md", "utf8"),
  )?.[1] ?? "";

interface StoredObject {
  readonly atMs: number;
  retention: { mode: string; untilMs: number } | null;
}

export async function startLockedBucket() {
  const cache = mkdtempSync(join(tmpdir(), "outlast-locks-"));
  const state = {
    requests: 0,
    nowMs: Date.UTC(2026, 0, 1),
    lock: null as { mode: string; days: number } | null,
    allowed: new Set(guidePolicy().match(/s3:[A-Z]\w+/g)),
    /** Keys whose retention cannot be set. */
    refused: new Set<string>(),
    objects: new Map<string, StoredObject>(),
  };
  const error = (status: number, code: string): [number, string] => [
    status,
    `<Error><Code>${code}</Code></Error>`,
  ];
  const iso = (ms: number) => new Date(ms).toISOString();

  function reply(method: string, { pathname, searchParams: query }: URL, body: string): [number, string] {
    state.requests += 1;
    const retentionPermission = method === "PUT" ? "s3:PutObjectRetention" : "s3:GetObjectRetention";
    const ofBucket = query.has("list-type") ? "s3:ListBucket" : "s3:GetBucketObjectLockConfiguration";
    if (!state.allowed.has(query.has("retention") ? retentionPermission : ofBucket))
      return error(403, "AccessDenied");
    if (query.has("list-type")) {
      const start = Number(query.get("continuation-token"));
      const end = start + 1_000;
      const page = [...state.objects]
        .slice(start, end)
        .map(
          ([key, { atMs }]) =>
            `<Contents><Key>${key}</Key><LastModified>${iso(atMs)}</LastModified></Contents>`,
        );
      const more = `<IsTruncated>${end < state.objects.size}</IsTruncated><NextContinuationToken>${end}</NextContinuationToken>`;
      return [200, `<ListBucketResult>${more}${page.join("")}</ListBucketResult>`];
    }
    if (query.has("object-lock")) {
      const { lock } = state;
      const rule =
        lock &&
        `<Rule><DefaultRetention><Mode>${lock.mode}</Mode><Days>${lock.days}</Days></DefaultRetention></Rule>`;
      return [200, `<ObjectLockConfiguration>${rule ?? ""}</ObjectLockConfiguration>`];
    }
    const key = pathname.replace("/backups/", "");
    const object = state.objects.get(key);
    if (object === undefined) return error(404, "NoSuchKey");
    const { retention } = object;
    if (method === "GET")
      return retention === null
        ? error(404, "NoSuchObjectLockConfiguration")
        : [
            200,
            `<Retention><Mode>${retention.mode}</Mode><RetainUntilDate>${iso(retention.untilMs)}</RetainUntilDate></Retention>`,
          ];
    const mode = /<Mode>(\w+)/.exec(body)?.[1] ?? "";
    const untilMs = Date.parse(/<RetainUntilDate>([^<]+)/.exec(body)?.[1] ?? "");
    const weakens =
      retention !== null &&
      retention.untilMs > state.nowMs &&
      (untilMs < retention.untilMs || mode !== retention.mode);
    if (weakens || state.refused.has(key)) return error(403, "AccessDenied");
    object.retention = { mode, untilMs };
    return [200, ""];
  }

  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const [status, xml] = reply(request.method ?? "", new URL(request.url ?? "", "http://s3"), body);
      response.writeHead(status).end(xml);
    });
  });
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}/backups/shop`;
  return {
    state,
    objectLock: repositoryObjectLock(
      { kind: "s3", address, credentialsFile: null },
      { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" },
      { ...systemClock, wall: () => iso(state.nowMs) },
      cache,
    ),
    put(name: string) {
      const { lock, nowMs } = state;
      const retention = lock && { mode: lock.mode, untilMs: nowMs + lock.days * DAY_MS };
      state.objects.set(`shop/${name}`, { atMs: nowMs, retention });
    },
    /** For how many days every object is still locked. */
    daysLeft: () =>
      Math.min(
        ...[...state.objects.values()].map(({ retention }) => (retention?.untilMs ?? 0) - state.nowMs),
      ) / DAY_MS,
    [Symbol.dispose]() {
      server.close().closeAllConnections();
      rmSync(cache, { recursive: true });
    },
  };
}
