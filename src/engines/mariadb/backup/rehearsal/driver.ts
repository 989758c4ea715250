// The rehearsal drivers of MariaDB and MySQL, which share all but their servers.
import type { RehearsalDriver } from "../../../backup/rehearsal-contract.ts";
import { planMariadbDelivery } from "./delivery.ts";
import { recogniseScript } from "./dump-header.ts";
import { seedMariadbMember } from "./lab-primary.ts";
import { loadDump } from "./load-dump.ts";
import { MARIADB_PRODUCT, MYSQL_PRODUCT, type ServerProduct } from "./products.ts";
import { provisionMariadbCopy, provisionMysqlCopy } from "./provision.ts";
import { serveCopy } from "./serve.ts";

const driverOf = (product: ServerProduct): Omit<RehearsalDriver, "provision"> => ({
  defaultPort: 3306,
  recogniseDump: (head) => recogniseScript(product.title, head),
  loadDump: (task, signal) => loadDump(product, task, signal),
  serve: (spec, signal) => serveCopy(product, spec, signal),
});

export const mariadbRehearsalDriver: RehearsalDriver = {
  ...driverOf(MARIADB_PRODUCT),
  provision: provisionMariadbCopy,
  planDelivery: planMariadbDelivery,
  seedMember: seedMariadbMember,
};

export const mysqlRehearsalDriver: RehearsalDriver = {
  ...driverOf(MYSQL_PRODUCT),
  provision: provisionMysqlCopy,
};
