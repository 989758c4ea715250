import type { RehearsalDriver } from "../../../backup/rehearsal-contract.ts";
import { recogniseBaseBackup } from "./base-backup.ts";
import { recognisePostgresqlDump } from "./dump-contents.ts";
import { loadPostgresqlDump } from "./load-dump.ts";
import { provisionCopyServer } from "./provision.ts";
import { planPostgresqlDelivery } from "./delivery.ts";
import { servePostgresqlCopy } from "./serve.ts";
import { verifyPageChecksums } from "./page-checksums.ts";

export const postgresqlRehearsalDriver: RehearsalDriver = {
  defaultPort: 5432,
  recogniseDump: recognisePostgresqlDump,
  recogniseDirectory: recogniseBaseBackup,
  provision: provisionCopyServer,
  loadDump: loadPostgresqlDump,
  planDelivery: planPostgresqlDelivery,
  verifyPages: verifyPageChecksums,
  serve: servePostgresqlCopy,
};
