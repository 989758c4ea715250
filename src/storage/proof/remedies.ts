// What to check if a records location refuses a request. Pure.
import type { RecordsLocation } from "../../core/api/proof-record.ts";

const BUCKET =
  "check that the bucket is reachable, and that its credentials (on Kubernetes, in the plan's backup Secret) allow";

export const readRemedy = ({ kind }: RecordsLocation): string =>
  kind === "s3"
    ? `${BUCKET} s3:ListBucket and s3:GetObject`
    : "check that the directory exists, is mounted, and can be read by this user";

export const writeRemedy = ({ kind }: RecordsLocation): string =>
  kind === "s3"
    ? `${BUCKET} s3:PutObject`
    : "check that the directory exists, is mounted, and is writable for the user who runs the test or the agent";
