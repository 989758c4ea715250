// The S3 requests that restic does not make, through the AWS SDK: Object Lock retention and object versions. The SDK is
// large, so only `openBucket` imports this file, dynamically.
import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import type { Readable } from "node:stream";
import {
  GetBucketLocationCommand,
  GetObjectCommand,
  GetObjectLockConfigurationCommand,
  GetObjectRetentionCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  type ListObjectVersionsOutput,
  type ListObjectVersionsRequest,
  type ObjectLockRetentionMode,
  PutObjectRetentionCommand,
  S3Client,
  type S3ClientConfig,
} from "@aws-sdk/client-s3";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import { http, https } from "../../../platform/protocols/http/request.ts";
import { whenAborted } from "../../../platform/runtime/aborted.ts";
import { endpointInRegion } from "./region.ts";

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface BucketAccess {
  readonly endpoint: string;
  readonly name: string;
  /** The repository's key prefix, with a trailing "/". Empty if the repository is at the bucket's root. */
  readonly prefix: string;
  /** A first guess, which the server corrects. */
  readonly region: string;
  /** If null, the SDK's chain of providers is used. */
  readonly credentials: S3Credentials | null;
}

export interface ObjectVersion {
  readonly key: string;
  readonly id: string;
  readonly bytes: number;
  readonly at: string;
  readonly tag: string;
  /** Whether this is the current version, which a plain GET of the key returns. */
  readonly isLatest: boolean;
}

export type CurrentObject = Pick<ObjectVersion, "key" | "bytes" | "at">;

export interface ObjectLock {
  /** COMPLIANCE: nobody can delete objects. GOVERNANCE: deleting requires a special permission. */
  readonly mode: ObjectLockRetentionMode;
  readonly days: number;
}

export interface ObjectRetention {
  readonly mode: ObjectLockRetentionMode;
  readonly until: string;
}

/**
 * Except for `read`, a request that the server rejects throws BUCKET_REFUSES, and one without a valid
 * response throws REPOSITORY_UNREACHABLE. The SDK retries throttling and transient errors first.
 */
export interface Bucket extends Pick<BucketAccess, "prefix"> {
  /** Lists the current objects under a path in the repository. Deleted ones can outnumber them many times. */
  objects(path: string, signal: AbortSignal): Promise<CurrentObject[]>;
  /** Lists the versions of all objects under the prefix. The versions of each object are ordered newest first. */
  versions(signal: AbortSignal): Promise<ObjectVersion[]>;
  /** Returns null if the bucket has no default retention, so that anyone with the credentials can delete objects permanently. */
  objectLock(signal: AbortSignal): Promise<ObjectLock | null>;
  /** Returns null if the object has no retention. */
  retention(key: string, signal: AbortSignal): Promise<ObjectRetention | "deleted" | null>;
  /** Does nothing if the object has been deleted. */
  retain(key: string, mode: ObjectLock["mode"], until: Date, signal: AbortSignal): Promise<void>;
  /** Returns the server's response, whatever its status. The caller must consume the body. */
  read(version: ObjectVersion, request: ObjectRequest, signal: AbortSignal): Promise<ObjectResponse>;
}

interface ObjectRequest {
  readonly method: "GET" | "HEAD";
  readonly range: string | undefined;
}

type ObjectResponse =
  | { readonly status: number; readonly headers: Record<string, string>; readonly body: Readable | null }
  | { readonly status: number; readonly code: string };

/** What the SDK adds to an error if the server has responded. */
interface Rejection {
  readonly $response?: Pick<IncomingMessage, "statusCode" | "headers">;
  readonly Code?: string;
  /** In the body of AuthorizationHeaderMalformed. */
  readonly Region?: string;
  readonly message: string;
}

/**
 * The SDK takes every setting that is left out from AWS_* variables and ~/.aws/config, and `defaults_mode = auto` there
 * would make it query the instance metadata service.
 */
const SETTINGS = {
  defaultsMode: "legacy",
  forcePathStyle: true,
  maxAttempts: 4,
  retryMode: "standard",
  authSchemePreference: ["sigv4"],
  sigv4aSigningRegionSet: [],
  disableS3ExpressSessionAuth: true,
  useArnRegion: false,
  useDualstackEndpoint: false,
  useFipsEndpoint: false,
  requestChecksumCalculation: "WHEN_REQUIRED",
  responseChecksumValidation: "WHEN_REQUIRED",
  userAgentAppId: "outlast",
  // Node's own agents follow its proxy settings.
  requestHandler: { socketTimeout: 60_000, httpAgent: http.globalAgent, httpsAgent: https.globalAgent },
} satisfies S3ClientConfig;

export function connectBucket({ endpoint, name: Bucket, prefix, credentials, region }: BucketAccess): Bucket {
  const client = new S3Client({
    ...SETTINGS,
    ...(credentials === null ? {} : { credentials: { ...credentials } }),
    // The SDK rejects a `region` that is not a valid host name, such as "home_lab". S3-compatible servers allow those,
    // so the real region is given only for signing.
    region: /^[a-z]{2}(?:-[a-z]+)+-\d+$/.test(region) ? region : "us-east-1",
    endpoint,
    endpointProvider: () => ({
      url: new URL(`${endpointInRegion(endpoint, region)}/${encodeURIComponent(Bucket)}`),
      properties: {
        authSchemes: [
          {
            name: "sigv4",
            signingName: "s3",
            signingRegion: region,
            disableDoubleEncoding: true,
            properties: {},
          },
        ],
      },
    }),
  });

  let isRegionKnown = false;
  let credentialsFound: Promise<unknown> | undefined;

  /** Not every rejection names the bucket's region. GetBucketLocation does, and restic needs that permission too. */
  async function regionAfter(cause: unknown, abortSignal: AbortSignal): Promise<string | null> {
    const { $response, Region, Code } = cause as Rejection;
    const named = $response?.headers["x-amz-bucket-region"] ?? Region;
    if (typeof named === "string") return named;
    const isMisdirected =
      [301, 307].includes($response?.statusCode ?? 0) || Code === "AuthorizationHeaderMalformed";
    if (isRegionKnown || !isMisdirected) return null;
    const { LocationConstraint } = await client.send(new GetBucketLocationCommand({ Bucket }), {
      abortSignal,
    });
    return LocationConstraint === "EU" ? "eu-west-1" : LocationConstraint || "us-east-1";
  }

  /** Signatures are specific to a region, so a request is repeated if the bucket is in another one. */
  async function inRegion<T>(send: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const tried = region;
    // The SDK does not abort its search for credentials.
    credentialsFound ??= Promise.race([client.config.credentials(), whenAborted(signal)]);
    await credentialsFound.catch((cause: unknown) => {
      throw definiteError(
        "S3_CREDENTIALS_MISSING",
        3,
        `no S3 credentials are available to query the bucket: ${networkReason(cause)}`,
        endpoint,
        "give the credentials with --credentials-file, or attach a role to this host or pod",
      );
    });
    try {
      return await send();
    } catch (cause) {
      const actual = await regionAfter(cause, signal);
      if (actual === null || actual === tried) throw cause;
      [region, isRegionKnown] = [actual, true];
      return await send();
    }
  }

  /** Returns what `ifRejected` makes of the server's status and error code, unless that is undefined. */
  async function request<T, Absent = never>(
    { permission, where }: { readonly permission: string; readonly where: string },
    signal: AbortSignal,
    send: () => Promise<T>,
    ifRejected: (status: number, code: string) => Absent | undefined = () => undefined,
  ): Promise<T | Absent> {
    try {
      return await inRegion(send, signal);
    } catch (cause) {
      if (signal.aborted || cause instanceof OutlastError) throw cause;
      const status = rejectionStatus(cause);
      if (status === null)
        throw new OutlastError({
          code: "REPOSITORY_UNREACHABLE",
          definite: false,
          what: `the S3 server sent no valid response: ${networkReason(cause)}`,
          where: endpoint,
          next: "check the network connection, the S3 server and any proxy in front of it",
          cause,
        });
      const { Code, message } = cause as Rejection;
      const absent = ifRejected(status, Code ?? "");
      if (absent !== undefined) return absent;
      // Without a message from the server, the SDK's message is "UnknownError".
      const reason = Code === undefined ? "no reason given" : message === "UnknownError" ? Code : message;
      throw new OutlastError({
        code: "BUCKET_REFUSES",
        definite: true,
        what: `the S3 request for ${permission} failed with HTTP status ${status}: ${reason}`,
        where,
        next:
          status >= 500
            ? "check the S3 server, then try again"
            : `grant these S3 credentials ${permission} and the rest of the policy in docs/how-to/backup.md#protect-backups-from-deletion-with-s3-object-lock`,
      });
    }
  }

  return {
    prefix,
    async objects(path, abortSignal) {
      const found: CurrentObject[] = [];
      const where = "the bucket's objects";
      let ContinuationToken: string | undefined;
      while (true) {
        const command = new ListObjectsV2Command({ Bucket, Prefix: prefix + path, ContinuationToken });
        const page = await request({ permission: "s3:ListBucket", where }, abortSignal, () =>
          client.send(command, { abortSignal }),
        );
        for (const { Key = "", Size = 0, LastModified } of page.Contents ?? [])
          found.push({ key: Key, bytes: Size, at: LastModified?.toISOString() ?? "" });
        const next = page.NextContinuationToken;
        if (!(page.IsTruncated ?? Boolean(next))) return found;
        if (!next || next === ContinuationToken) throw stuckListingError(where, "ListObjectsV2");
        ContinuationToken = next;
      }
    },
    async versions(abortSignal) {
      const found: ObjectVersion[] = [];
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
          const at = LastModified?.toISOString() ?? "";
          found.push({ key: Key, id: VersionId, bytes: Size, at, tag: ETag, isLatest: IsLatest });
        }
        const next = nextMarkers(page, markers);
        if (next === null) return found;
        markers = next;
      }
    },
    async objectLock(abortSignal) {
      const found = await request(
        {
          permission: "s3:GetBucketObjectLockConfiguration",
          where: "the bucket's object lock configuration",
        },
        abortSignal,
        () => client.send(new GetObjectLockConfigurationCommand({ Bucket }), { abortSignal }),
        (status) => (NO_OBJECT_LOCK.includes(status) ? null : undefined),
      );
      const {
        Mode: mode,
        Years = 0,
        Days: days = Years * 365,
      } = found?.ObjectLockConfiguration?.Rule?.DefaultRetention ?? {};
      return mode === undefined || days === 0 ? null : { mode, days };
    },
    async retention(Key, abortSignal) {
      const found = await request(
        { permission: "s3:GetObjectRetention", where: Key },
        abortSignal,
        () => client.send(new GetObjectRetentionCommand({ Bucket, Key }), { abortSignal }),
        (status, code) => {
          if (isDeleted(status, code)) return "deleted" as const;
          const isAbsent =
            NO_OBJECT_LOCK.includes(status) || (status === 400 && !/Token|Authorization/.test(code));
          return isAbsent ? null : undefined;
        },
      );
      if (found === null || found === "deleted") return found;
      const { Mode: mode, RetainUntilDate: until } = found.Retention ?? {};
      return mode === undefined || until === undefined ? null : { mode, until: until.toISOString() };
    },
    async retain(Key, Mode, RetainUntilDate, abortSignal) {
      const command = withContentMd5(
        new PutObjectRetentionCommand({ Bucket, Key, Retention: { Mode, RetainUntilDate } }),
      );
      await request(
        { permission: "s3:PutObjectRetention", where: Key },
        abortSignal,
        () => client.send(command, { abortSignal }),
        (status, code) => (isDeleted(status, code) ? null : undefined),
      );
    },
    async read({ key, id }, { method, range }, abortSignal) {
      const input = { Bucket, Key: key, VersionId: id, Range: range };
      try {
        const found = await inRegion(
          async () =>
            method === "GET"
              ? await client.send(new GetObjectCommand(input), { abortSignal })
              : { ...(await client.send(new HeadObjectCommand(input), { abortSignal })), Body: null },
          abortSignal,
        );
        const headers = Object.entries({
          "content-length": found.ContentLength?.toString(),
          "content-range": found.ContentRange,
          "last-modified": found.LastModified?.toUTCString(),
          etag: found.ETag,
        }).filter((header): header is [string, string] => header[1] !== undefined);
        const status = found.$metadata.httpStatusCode ?? 502;
        return { status, headers: Object.fromEntries(headers), body: found.Body as Readable | null };
      } catch (cause) {
        const status = rejectionStatus(cause);
        if (status === null) throw cause;
        return { status, code: (cause as Rejection).Code ?? "Unknown" };
      }
    },
  };
}

/** The bucket has none, or the server does not implement it. */
const NO_OBJECT_LOCK = [404, 405, 501];

/** A request for an object behind a delete marker gets MethodNotAllowed. */
const isDeleted = (status: number, code: string): boolean =>
  (status === 404 && code === "NoSuchKey") || (status === 405 && code === "MethodNotAllowed");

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

/** Returns null if the error is not the server's rejection, such as a network error. */
function rejectionStatus(cause: unknown): number | null {
  const status = (cause as Rejection).$response?.statusCode ?? 0;
  return status < 300 ? null : status;
}

/** The SDK appends a hint for developers on a second line. If several addresses were tried, there is only a code. */
function networkReason(cause: unknown): string {
  const { message, code } = cause as NodeJS.ErrnoException;
  return message.split("\n", 1)[0] || String(code);
}

/** Many S3-compatible servers require Content-MD5 and reject the CRC-32 that the SDK sends in its place. */
function withContentMd5(command: PutObjectRetentionCommand): PutObjectRetentionCommand {
  command.middlewareStack.add(
    (next) => (args) => {
      const { headers, body } = args.request as { headers: Record<string, string>; body: string };
      for (const name of Object.keys(headers))
        if (/^x-amz-(?:sdk-)?checksum-/.test(name)) delete headers[name];
      headers["content-md5"] = createHash("md5").update(body).digest("base64");
      return next(args);
    },
    { step: "build", priority: "low" },
  );
  return command;
}
