// Rejects options that do not apply to where a drill runs. Ignoring one would run a different drill than the user
// requested. Pure.
import { usageError } from "../../core/outcome.ts";

export const DRILL_LOCATIONS = ["lab", "servers"] as const;
export type DrillLocation = (typeof DRILL_LOCATIONS)[number];

const EXCLUSIVE_OPTIONS: Readonly<Record<DrillLocation, readonly string[]>> = {
  lab: [
    "peer",
    "runs",
    "profiles",
    "disks",
    "links",
    "kubernetes",
    "manifests",
    "image",
    "fromBackup",
    "directory",
    "unsafeNoFsync",
    "unsafeStaleReads",
    "unsafeDeleteAcknowledged",
    "unsafeClockApart",
    "unsafeHoldCopies",
    "unsafeNoHints",
    "unsafeSplitTransfers",
    "process",
  ],
  servers: ["target", "application", "tokenFile", "certificates", "workload", "by"],
};

const flag = (option: string): string =>
  `--${option.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

/** `explicitOptions` lists the options on the command line. Throws USAGE (exit 2). */
export function rejectInapplicableOptions(location: DrillLocation, explicitOptions: readonly string[]): void {
  const otherLocation = location === "lab" ? "servers" : "lab";
  const [option] = explicitOptions.filter((one) => EXCLUSIVE_OPTIONS[otherLocation].includes(one));
  if (option === undefined) return;
  throw usageError(
    `${flag(option)} applies only to a drill ${otherLocation === "lab" ? "in a lab" : "on servers"}`,
    flag(option),
    otherLocation === "lab" ? "omit this option" : "add --on servers, or omit this option",
  );
}

const ONLY_FOR_RECIPES = ["clients", "process", "unsafeSplitTransfers"];
const NOT_FOR_RECIPES =
  /^(?:profiles|kubernetes|manifests|image|fromBackup|directory|unsafe(?!DeleteAcknowledged|SplitTransfers))/;

/** For a lab, whose options also depend on whether the plan names a recipe. Throws USAGE (exit 2). */
export function rejectOptionsForPlan(isRecipe: boolean, explicitOptions: readonly string[]): void {
  const option = explicitOptions.find((one) =>
    isRecipe ? NOT_FOR_RECIPES.test(one) : ONLY_FOR_RECIPES.includes(one),
  );
  if (option === undefined) return;
  const serversNote = option === "clients" ? ", or to a drill on servers" : "";
  throw usageError(
    `${flag(option)} ${isRecipe ? "does not apply" : "applies only"} to a plan that names a recipe${serversNote}`,
    flag(option),
    { profiles: "use --clients instead", clients: "use --profiles instead" }[option] ?? "omit this option",
  );
}

const FOR_APPLICATIONS =
  /^(?:file|kubernetes|manifests|image|target|application|clients|rate|deadline|before|after|seed|evidence|verbose|output)$/;

/** Throws USAGE (exit 2). */
export function rejectOptionsForApplications(explicitOptions: readonly string[]): void {
  const option = explicitOptions.find((one) => !FOR_APPLICATIONS.test(one));
  if (option !== undefined)
    throw usageError(
      `${flag(option)} does not apply to the drill of an ApplicationBackup`,
      flag(option),
      "omit this option",
    );
}
