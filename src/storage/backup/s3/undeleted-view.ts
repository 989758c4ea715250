// Serves a versioned S3 bucket as if nothing in it had been deleted or overwritten.
//
// restic never modifies a file, so the first version of each object is the original. These versions are served through
// a local read-only S3 endpoint. Nothing has to be undeleted before a restore, and objects that are deleted during the
// restore remain readable.
import { randomBytes } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream/promises";
import { http } from "../../../platform/protocols/http/request.ts";
import type { Bucket, ObjectVersion } from "./contract.ts";

/** Returns the oldest version of each key. Versions created after `until` are ignored, unless it is null. */
function originalVersions(
  versions: readonly ObjectVersion[],
  until: string | null,
): Map<string, ObjectVersion> {
  const first = new Map<string, ObjectVersion>();
  for (const version of versions) {
    if (until !== null && Date.parse(version.at) > Date.parse(until)) continue;
    const other = first.get(version.key);
    if (other === undefined || Date.parse(version.at) <= Date.parse(other.at))
      first.set(version.key, version);
  }
  return first;
}

const escapeXml = (words: string): string =>
  words.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");

/**
 * Returns the endpoint's URL for restic. The URL contains a random secret, and the endpoint lives as long as this
 * process.
 */
export async function serveUndeletedBucket(
  bucket: Bucket,
  until: string | null,
  signal: AbortSignal,
): Promise<string> {
  const versions = originalVersions(await bucket.versions(signal), until);
  const name = randomBytes(16).toString("hex");
  const server = http.createServer((request, response) => {
    // oxlint-disable-next-line outlast/no-discarded-error -- restic retries, and reports the missing file.
    answer(request, response).catch(() => response.destroy());
  });
  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? "/", "http://undeleted");
    const [, own, ...rest] = url.pathname.split("/");
    const refuse = (status: number, code: string) =>
      void response
        .writeHead(status, { "content-type": "application/xml" })
        .end(
          request.method === "HEAD"
            ? undefined
            : `<Error><Code>${code}</Code><Message>${code}</Message></Error>`,
        );
    if (own !== name) return refuse(404, "NoSuchBucket");
    const method = (["GET", "HEAD"] as const).find((one) => one === request.method);
    if (method === undefined) return refuse(403, "AccessDenied");
    const key = decodeURIComponent(rest.join("/"));
    if (key === "") return void response.writeHead(200).end(listingXml(versions, url.searchParams));
    const version = versions.get(key);
    if (version === undefined) return refuse(404, "NoSuchKey");
    const found = await bucket.read(version, { method, range: request.headers.range }, signal);
    if ("code" in found) return refuse(found.status, escapeXml(found.code));
    response.writeHead(found.status, found.headers);
    await pipeline(found.body ?? [], response);
  }
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  server.unref();
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/${name}/${bucket.prefix}`.replace(
    /\/$/,
    "",
  );
}

function listingXml(versions: ReadonlyMap<string, ObjectVersion>, asked: URLSearchParams): string {
  if (asked.has("location")) return "<LocationConstraint></LocationConstraint>";
  const prefix = asked.get("prefix") ?? "";
  const delimiter = asked.get("delimiter") ?? "";
  const folders = new Set<string>();
  const files: string[] = [];
  for (const [key, { bytes, at, tag }] of versions) {
    if (!key.startsWith(prefix)) continue;
    const end = delimiter === "" ? -1 : key.indexOf(delimiter, prefix.length);
    if (end >= 0) folders.add(key.slice(0, end + delimiter.length));
    else
      files.push(
        `<Contents><Key>${escapeXml(key)}</Key><LastModified>${at}</LastModified><ETag>${escapeXml(tag)}</ETag><Size>${bytes}</Size></Contents>`,
      );
  }
  const prefixes = [...folders].map(
    (each) => `<CommonPrefixes><Prefix>${escapeXml(each)}</Prefix></CommonPrefixes>`,
  );
  return `<ListBucketResult><Name>undeleted</Name><Prefix>${escapeXml(prefix)}</Prefix><KeyCount>${files.length}</KeyCount><IsTruncated>false</IsTruncated>${files.join("")}${prefixes.join("")}</ListBucketResult>`;
}
