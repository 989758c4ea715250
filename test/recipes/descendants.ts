// Finds a process in a lab that this test has started.
import { readFileSync } from "node:fs";
import { ifProcessHidden } from "../../src/platform/runtime/files/expected-errors.ts";
import { descendantsOf } from "../../src/platform/runtime/process-identity.ts";

/** Returns "" if the process has exited. */
function readProc(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch (cause) {
    return ifProcessHidden("")(cause);
  }
}

/** Returns the ids of this process's descendants whose command line matches. */
export const descendantsMatching = (commandLine: RegExp): number[] =>
  descendantsOf(process.pid)
    .map(({ pid }) => pid)
    .filter((pid) => commandLine.test(readProc(pid, "cmdline")));
