// Implements `Bucket` with the AWS SDK. The SDK is large, so only `openBucket` imports this file, dynamically.
import { createHash } from "node:crypto";
import type { Readable } from "node:stream";
import { GetObjectCommand, HeadObjectCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import type { Bucket, BucketAccess, ObjectReference, ObjectRequest, ObjectResponse } from "./contract.ts";
import { listDirectories, listObjects, listVersions } from "./listing.ts";
import { readDefaultRetention, readRetention, setRetention } from "./retention.ts";
import { type BucketSession, openBucketSession, rejectionOf } from "./session.ts";

export function connectBucket(access: BucketAccess): Bucket {
  const session = openBucketSession(access);
  return {
    prefix: access.prefix,
    objects: (path, signal, after) => listObjects(session, path, signal, after),
    directories: (signal) => listDirectories(session, signal),
    versions: (signal) => listVersions(session, signal),
    objectLock: (signal) => readDefaultRetention(session, signal),
    retention: (key, signal) => readRetention(session, key, signal),
    retain: (key, mode, until, signal) => setRetention(session, key, mode, until, signal),
    read: (version, request, signal) => readVersion(session, version, request, signal),
    readText: (path, signal) => readText(session, path, signal),
    writeText: (path, text, signal) => writeText(session, path, text, signal),
  };
}

function readText(
  { client, Bucket, prefix, request }: BucketSession,
  path: string,
  abortSignal: AbortSignal,
) {
  const Key = prefix + path;
  return request({ permission: "s3:GetObject", where: Key }, abortSignal, async () => {
    const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }), { abortSignal });
    return (await Body?.transformToString()) ?? "";
  });
}

async function writeText(
  { client, Bucket, prefix, request }: BucketSession,
  path: string,
  Body: string,
  abortSignal: AbortSignal,
): Promise<void> {
  const Key = prefix + path;
  // A bucket with Object Lock requires a checksum.
  const ContentMD5 = createHash("md5").update(Body).digest("base64");
  await request({ permission: "s3:PutObject", where: Key }, abortSignal, () =>
    client.send(new PutObjectCommand({ Bucket, Key, Body, ContentMD5 }), { abortSignal }),
  );
}

async function readVersion(
  { client, Bucket, inRegion }: BucketSession,
  { key, id }: ObjectReference,
  { method, range }: ObjectRequest,
  abortSignal: AbortSignal,
): Promise<ObjectResponse> {
  const input = { Bucket, Key: key, VersionId: id, Range: range };
  try {
    const response = await inRegion(
      async () =>
        method === "GET"
          ? await client.send(new GetObjectCommand(input), { abortSignal })
          : { ...(await client.send(new HeadObjectCommand(input), { abortSignal })), Body: null },
      abortSignal,
    );
    const headers = Object.entries({
      "content-length": response.ContentLength?.toString(),
      "content-range": response.ContentRange,
      "last-modified": response.LastModified?.toUTCString(),
      etag: response.ETag,
    }).filter((header): header is [string, string] => header[1] !== undefined);
    const status = response.$metadata.httpStatusCode ?? 502;
    return { status, headers: Object.fromEntries(headers), body: response.Body as Readable | null };
  } catch (cause) {
    const rejection = rejectionOf(cause);
    if (rejection === null) throw cause;
    return { status: rejection.status, code: rejection.code ?? "Unknown" };
  }
}
