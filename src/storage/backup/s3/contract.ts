// The interface of the S3 requests that restic does not make: Object Lock retention, object versions and proof records.
import type { Readable } from "node:stream";
import type { ObjectLockRetentionMode } from "@aws-sdk/client-s3";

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
  readonly lastModified: string;
  readonly etag: string;
  /** Whether this is the current version, which a plain GET of the key returns. */
  readonly isLatest: boolean;
}

/** Without an id, the current version. */
export type ObjectReference = Pick<ObjectVersion, "key"> & Partial<Pick<ObjectVersion, "id">>;

export type CurrentObject = Pick<ObjectVersion, "key" | "bytes" | "lastModified">;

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
  /** Lists the current objects under a path in the repository. Deleted ones can outnumber them many times. `after` is a path too. */
  objects(path: string, signal: AbortSignal, after?: string): Promise<CurrentObject[]>;
  /** The first parts of the paths that have several. */
  directories(signal: AbortSignal): Promise<string[]>;
  /** Lists the versions of all objects under the prefix. The versions of each object are ordered newest first. */
  versions(signal: AbortSignal): Promise<ObjectVersion[]>;
  /** Returns null if the bucket has no default retention, so that anyone with the credentials can delete objects permanently. */
  objectLock(signal: AbortSignal): Promise<ObjectLock | null>;
  /** Returns null if the object has no retention. */
  retention(key: string, signal: AbortSignal): Promise<ObjectRetention | "deleted" | null>;
  /** Does nothing if the object has been deleted. */
  retain(key: string, mode: ObjectLock["mode"], until: Date, signal: AbortSignal): Promise<void>;
  /** Returns the server's response, whatever its status. The caller must consume the body. */
  read(version: ObjectReference, request: ObjectRequest, signal: AbortSignal): Promise<ObjectResponse>;
  /** Reads a small object. `path` is relative to the prefix. */
  readText(path: string, signal: AbortSignal): Promise<string>;
  writeText(path: string, text: string, signal: AbortSignal): Promise<void>;
}

export interface ObjectRequest {
  readonly method: "GET" | "HEAD";
  readonly range: string | undefined;
}

export type ObjectResponse =
  | { readonly status: number; readonly headers: Record<string, string>; readonly body: Readable | null }
  | { readonly status: number; readonly code: string };
