// Lists the objects of a repository in a bucket, or their versions, page by page.
import {
  ListObjectsV2Command,
  type ListObjectsV2Request,
  ListObjectVersionsCommand,
  type ListObjectVersionsOutput,
  type ListObjectVersionsRequest,
} from "@aws-sdk/client-s3";
import { definiteError, type OutlastError } from "../../../core/outcome.ts";
import type { CurrentObject, ObjectVersion } from "./contract.ts";
import type { BucketSession } from "./session.ts";

async function* pagesOf(
  { client, Bucket, request }: BucketSession,
  query: Pick<ListObjectsV2Request, "Prefix" | "StartAfter" | "Delimiter">,
  abortSignal: AbortSignal,
) {
  const where = "the bucket's objects";
  let ContinuationToken: string | undefined;
  while (true) {
    const command = new ListObjectsV2Command({ Bucket, ...query, ContinuationToken });
    const page = await request({ permission: "s3:ListBucket", where }, abortSignal, () =>
      client.send(command, { abortSignal }),
    );
    yield page;
    const next = page.NextContinuationToken;
    if (!(page.IsTruncated ?? Boolean(next))) return;
    if (!next || next === ContinuationToken) throw stuckListingError(where, "ListObjectsV2");
    ContinuationToken = next;
  }
}

export async function listObjects(
  session: BucketSession,
  path: string,
  signal: AbortSignal,
  after = "",
): Promise<CurrentObject[]> {
  const objects: CurrentObject[] = [];
  const query = {
    Prefix: session.prefix + path,
    StartAfter: after === "" ? undefined : session.prefix + after,
  };
  for await (const { Contents = [] } of pagesOf(session, query, signal))
    for (const { Key = "", Size = 0, LastModified } of Contents)
      objects.push({ key: Key, bytes: Size, lastModified: LastModified?.toISOString() ?? "" });
  return objects;
}

export async function listDirectories(session: BucketSession, signal: AbortSignal): Promise<string[]> {
  const names: string[] = [];
  for await (const { CommonPrefixes = [] } of pagesOf(
    session,
    { Prefix: session.prefix, Delimiter: "/" },
    signal,
  ))
    for (const { Prefix = "" } of CommonPrefixes) names.push(Prefix.slice(session.prefix.length, -1));
  return names;
}

export async function listVersions(
  { client, Bucket, prefix, request }: BucketSession,
  abortSignal: AbortSignal,
): Promise<ObjectVersion[]> {
  const versions: ObjectVersion[] = [];
  let markers: ListingMarkers = {};
  while (true) {
    const command = new ListObjectVersionsCommand({ Bucket, Prefix: prefix, ...markers });
    const page = await request(
      { permission: "s3:ListBucketVersions", where: "the bucket's object versions" },
      abortSignal,
      () => client.send(command, { abortSignal }),
    );
    for (const {
      Key = "",
      VersionId = "null",
      Size = 0,
      LastModified,
      ETag = "",
      IsLatest = false,
    } of page.Versions ?? []) {
      const lastModified = LastModified?.toISOString() ?? "";
      versions.push({ key: Key, id: VersionId, bytes: Size, lastModified, etag: ETag, isLatest: IsLatest });
    }
    const next = nextMarkers(page, markers);
    if (next === null) return versions;
    markers = next;
  }
}

const stuckListingError = (where: string, operation: string): OutlastError =>
  definiteError(
    "BUCKET_REFUSES",
    3,
    "the S3 server's listing does not advance to the next page",
    where,
    `check that the S3 server supports paging in ${operation}`,
  );

type ListingMarkers = Pick<ListObjectVersionsRequest, "KeyMarker" | "VersionIdMarker">;

/**
 * Returns null after the last page. Some S3-compatible servers truncate a listing without setting IsTruncated or the
 * next markers. Such a listing is continued after its last entry, until a page is empty.
 */
function nextMarkers(page: ListObjectVersionsOutput, previous: ListingMarkers): ListingMarkers | null {
  const last = page.Versions?.at(-1) ?? page.DeleteMarkers?.at(-1);
  if (!(page.IsTruncated ?? last !== undefined)) return null;
  const [KeyMarker, VersionIdMarker] = page.NextKeyMarker
    ? [page.NextKeyMarker, page.NextVersionIdMarker]
    : [last?.Key, last?.VersionId];
  if (
    KeyMarker === undefined ||
    (KeyMarker === previous.KeyMarker && VersionIdMarker === previous.VersionIdMarker)
  )
    throw stuckListingError("the bucket's object versions", "ListObjectVersions");
  return { KeyMarker, VersionIdMarker };
}
