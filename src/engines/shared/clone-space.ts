// Checks that a clone fits on a file system beside the data that it will replace.
import { basename, dirname, join } from "node:path";
import { done, type Outcome } from "../../core/outcome.ts";
import { diskSpace } from "../../platform/runtime/files/disk-space.ts";
import { listDirectory } from "../../platform/runtime/files/files.ts";
import type { MemberSpec } from "../contracts/engine.ts";
import { definiteFailure } from "./failures.ts";
import { describeMemberData } from "./stopped-member.ts";

const MB = 2 ** 20;

/** Adds a margin for the log and for growth during the clone. */
const withMargin = (bytes: number): number => bytes * 1.05 + 64 * MB;

/** Where a member's data is set aside. `label` is a workflow's ID or a time. */
export const keptDirectoryOf = (memberDirectory: string, label: string): string =>
  `${memberDirectory}-before-${label.replaceAll(":", "-")}`;

/** Returns the earlier data directories that the agent has set aside, because they may hold writes that no other site has. */
export async function listKeptDirectories(memberDirectory: string, list = listDirectory): Promise<string[]> {
  const parent = dirname(memberDirectory);
  return (await list(parent))
    .filter((name) => name.startsWith(keptDirectoryOf(basename(memberDirectory), "")))
    .map((name) => join(parent, name));
}

export async function requireCloneSpace(
  member: MemberSpec,
  source: Pick<MemberSpec, "name">,
  path: string,
  bytes: number,
): Promise<Outcome> {
  const { freeBytes } = await diskSpace(path);
  const [neededMb, freeMb] = [Math.ceil(withMargin(bytes) / MB), Math.floor(freeBytes / MB)];
  if (freeMb >= neededMb) return done(undefined);
  const kept = (await listKeptDirectories(member.memberDirectory)).join(", ");
  return definiteFailure(
    "NO_SPACE_FOR_CLONE",
    `a clone of ${source.name} needs ${neededMb} MB in ${path} in addition to the old data, but only ${freeMb} MB are free`,
    describeMemberData(member),
    `free ${neededMb - freeMb} MB on that file system${kept === "" ? "" : `, for example by moving ${kept} elsewhere`}`,
  );
}
