// Names the system user who runs this process.
import { userInfo } from "node:os";

/** A container's user often has no entry in /etc/passwd, and is then named by its number. */
export function systemUserName(): string {
  try {
    return userInfo().username;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "ERR_SYSTEM_ERROR") throw cause;
    return String(process.getuid?.());
  }
}
