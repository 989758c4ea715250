import type { BackupRecord } from "../domain/backup.ts";

/** For tests: a copy, each of which says what it is about. */
export const RECORD: BackupRecord = {
  kind: "whole",
  id: "copy",
  workload: "shop",
  engine: "postgresql",
  version: "15.19",
  cluster: "7",
  line: 1,
  from: 0,
  to: 10,
  at: "2026-01-01T00:00:00.000Z",
  since: "2026-01-01T00:00:00.000Z",
  bytes: 1_000,
  tookMs: 1_000,
  name: null,
  admin: "postgres",
  of: null,
  file: null,
  parts: null,
  on: null,
  brought: null,
  rows: null,
  manifest: null,
  snapshot: "s",
};
