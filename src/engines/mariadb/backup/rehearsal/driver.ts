import type { RehearsalDriver } from "../../../backup/rehearsal-contract.ts";
import { provisionAtLeast } from "../../../shared/provision-at-least.ts";
import { MARIADB } from "../../provision.ts";
import { loadMariadbDump, recogniseMariadbDump } from "./load-dump.ts";
import { serveMariadbCopy } from "./serve.ts";

export const mariadbRehearsalDriver: RehearsalDriver = {
  defaultPort: 3306,
  recogniseDump: recogniseMariadbDump,
  provision: provisionAtLeast(MARIADB),
  loadDump: loadMariadbDump,
  serve: serveMariadbCopy,
};
