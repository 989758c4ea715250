// Tells the errors that a server's own storage causes from those of load, settings and clients. Pure.
//
// Messages are translated, so only the SQLSTATE and the place in PostgreSQL's source count. The SQLSTATE alone is not enough: an
// unreadable file has that of a missing privilege, and a missing table file that of a missing library.
import type { PostgresqlServerError } from "./errors.ts";

const DISK_FULL = "53100";
const IO_ERROR = "58030";
/** Also data_corrupted and index_corrupted. */
const DAMAGE = [IO_ERROR, "XX001", "XX002"];
/** These access the files of relations, pg_filenode.map, pg_control and the status of transactions. */
const STORAGE_SOURCE_FILES = ["md.c", "relmapper.c", "controldata_utils.c", "slru.c"];
/** These read PG_VERSION, the indexes without which no catalog can be opened, and directories. */
const STORAGE_ROUTINES = ["ValidatePgVersion", "load_critical_index", "ReadDirExtended"];
/** Too few file descriptors or too little memory, and a program limit, which another site would reach too. */
const RESOURCES = /^5[34]/;
const PERMISSION_DENIED = "42501";
/** A missing file, PG_VERSION or database directory, and corrupt data or indexes. XX000 also stands for ESTALE, ETIMEDOUT and ENOMEM. */
const LOSS = ["58P01", "22023", "3D000", "XX001", "XX002"];

export const isDiskFull = ({ code }: PostgresqlServerError): boolean => code === DISK_FULL;

/** A file is missing, unreadable, read-only or corrupt. */
export function isStorageDamage({ code = "", file = "", routine = "" }: PostgresqlServerError): boolean {
  if (DAMAGE.includes(code)) return true;
  if (RESOURCES.test(code)) return false;
  const isDirectoryUnreadable = routine === "InitPostgres" && code === PERMISSION_DENIED;
  return STORAGE_SOURCE_FILES.includes(file) || STORAGE_ROUTINES.includes(routine) || isDirectoryUnreadable;
}

/** Whether such damage is a missing or corrupt file, and not one that merely cannot be accessed now. */
export const isLossOfFiles = ({ code = "" }: PostgresqlServerError): boolean => LOSS.includes(code);
