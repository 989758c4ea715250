import { OutlastError } from "../../core/outcome.ts";

/**
 * Translates out-of-space errors during a restore into DISK_FULL for `directory`. Each tool words the error differently,
 * and restic's would be mistaken for a full repository, although `writing` does not write to the repository.
 */
export async function translateDiskFull<T>(directory: string, writing: Promise<T>): Promise<T> {
  try {
    return await writing;
  } catch (cause) {
    const isFull =
      cause instanceof OutlastError
        ? cause.failure.code === "REPOSITORY_FULL" ||
          /no space left on device|disk quota exceeded/i.test(cause.failure.what)
        : ["ENOSPC", "EDQUOT"].includes((cause as NodeJS.ErrnoException | null)?.code ?? "");
    if (!isFull) throw cause;
    throw new OutlastError({
      code: "DISK_FULL",
      definite: true,
      what: "there is not enough disk space for the restore",
      where: directory,
      next: "free some space and run the restore again, or empty the directory and choose one on a larger disk; 'outlast backup list' shows the size of each backup",
      cause,
    });
  }
}
