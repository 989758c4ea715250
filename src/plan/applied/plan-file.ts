// Holds the plan of an agent or a balancer: the file as it was when the service started, with the applied settings.
import { createHash } from "node:crypto";
import type { PlanSettings } from "../../core/api/applied-plan.ts";
import { OutlastError } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { canonicalJson } from "../../core/text/canonical-json.ts";
import {
  type PlanFile,
  type PlanRefusal,
  removedError,
  type RunningPlan,
} from "../../failover/agent/plan/contract.ts";
import { currentHost } from "../../failover/host.ts";
import { OWNER_ONLY } from "../../platform/runtime/files/files.ts";
import { isMap } from "../../platform/yaml/fields.ts";
import { statedValues, withCreationValues } from "../creation-defaults.ts";
import { documentOf } from "../format.ts";
import { type PinnedPlan, type PinningRuntime, pinPlan } from "../hosts/pinned-plan.ts";
import { checkPlan, readPlanText } from "../load.ts";
import { parsePlan } from "../parse.ts";
import {
  appliedPlanFile,
  type AppliedPlanRecord,
  isInstalledPlan,
  parseAppliedPlan,
  updateAppliedMarker,
  withAppliedPlan,
} from "./record.ts";
import {
  APPLIED_KEYS,
  describeSettingsChange,
  differingKeys,
  isSameValue,
  planSettingsOf,
  settingsFrom,
  valueChanges,
  withPlanSettings,
} from "./settings.ts";

export interface PlanFileOptions {
  /** The service's own directory. */
  readonly directory: string;
  readonly readInstalled: () => Promise<string>;
  /** Validates a plan, and resolves its host names. Throws OutlastError. */
  readonly load: (text: string) => Promise<PinnedPlan>;
  /** Called with the record that the service starts with, and with each later one. */
  readonly onRecord?: ((record: AppliedPlanRecord) => Promise<void>) | undefined;
}

export interface PinnedPlanFile extends PlanFile {
  current(): RunningPlan & PinnedPlan;
}

const specOf = (plan: Plan) => ({ ...documentOf(plan).spec, proof: plan.proof, notify: plan.notify });

/** Sites that were installed by different releases may state the creation values or not. */
function digestOf(plan: Plan): string {
  const spec = specOf(plan);
  const shared = {
    ...spec,
    certificates: undefined,
    workload: { ...spec.workload, ledgerPassword: undefined },
  };
  return createHash("sha256").update(canonicalJson(shared)).digest("hex").slice(0, 16);
}

function parse(text: string): Plan | PlanRefusal {
  const parsed = parsePlan(text, "");
  return "plan" in parsed
    ? parsed.plan
    : { refused: `the plan is not valid here: ${parsed.errors.map(({ message }) => message).join("; ")}` };
}

/** Returns why `text` is more than `installedText` with other settings, or null. The values are not quoted, because they may be secrets. */
export function localChangeRefusal(installedText: string, text: string): string | null {
  const installedValues = statedValues(installedText);
  const requested = parse(withCreationValues(text, installedValues));
  if ("refused" in requested) return requested.refused;
  if (requested.name !== installedValues.name)
    return `the plan belongs to the workload ${requested.name}, but this site runs ${String(installedValues.name)}`;
  const possible = parse(withPlanSettings(installedText, planSettingsOf(text)));
  if ("refused" in possible) return possible.refused;
  const keys = valueChanges("spec", specOf(possible), specOf(requested)).map(({ key }) => key);
  return keys.length === 0
    ? null
    : `a change to ${keys.join(", ")} needs 'outlast install' on each machine, and then 'systemctl reload outlast-agent': 'apply' changes no program, path, secret, port or unit`;
}

/** Returns why a machine with this record must not install the plan in `text`, or null. */
export function installRefusal(text: string, record: AppliedPlanRecord): string | null {
  const merged = withAppliedPlan(text, record);
  const membersOf = ({ sites }: PlanSettings) =>
    (Array.isArray(sites) ? sites : [])
      .filter(isMap)
      .map(({ name, address }) => [name, address].join(" at "));
  const before = membersOf(record.installed);
  const applied = membersOf(record.settings);
  const after = membersOf(planSettingsOf(merged));
  const undone = [...applied, ...after].filter(
    (site) =>
      after.includes(site) === before.includes(site) && after.includes(site) !== applied.includes(site),
  );
  if (undone.length > 0)
    return `this file would undo what 'outlast apply' has changed for ${undone.join(", ")}`;
  const plan = merged === text ? null : parse(merged);
  return plan !== null && "refused" in plan
    ? `with the values that 'outlast apply' has set, ${plan.refused}`
    : null;
}

/** Throws what `load` throws, and REMOVED_FROM_PLAN (exit 4). */
export async function openPlanFile({
  directory,
  readInstalled,
  load,
  onRecord,
}: PlanFileOptions): Promise<PinnedPlanFile> {
  const file = appliedPlanFile(directory);
  const startText = await readInstalled();
  let record = parseAppliedPlan(await currentHost().readText(file), file, startText);
  if (record?.isRemoved === true) throw removedError("this site", record.workload);
  if (record !== null) await onRecord?.(record);

  async function loadWith(settings: PlanSettings): Promise<Omit<RunningPlan, "revision"> & PinnedPlan> {
    const pinned = await load(withPlanSettings(startText, settings));
    return { ...pinned, settings, digest: digestOf(pinned.plan) };
  }

  async function tryLoading(settings: PlanSettings) {
    const unknownKeys = Object.keys(settings).filter((key) => !APPLIED_KEYS.includes(key));
    if (unknownKeys.length > 0)
      return { refused: `'apply' cannot change spec.${unknownKeys.join(", spec.")} here` };
    return await loadWith(settings).catch((cause: unknown): PlanRefusal => {
      if (cause instanceof OutlastError) return { refused: cause.failure.what.replaceAll(/\s+/g, " ") };
      throw cause;
    });
  }

  let current = await loadWith(planSettingsOf(withAppliedPlan(startText, record)));
  let installed = planSettingsOf(startText);
  const recordOf = (revision: number, settings: PlanSettings): AppliedPlanRecord => ({
    version: 1,
    workload: current.plan.name,
    revision,
    settings,
    installed,
  });

  async function write(next: AppliedPlanRecord): Promise<void> {
    if (isSameValue(next, record)) return;
    await currentHost().makeDirectory(directory);
    await currentHost().writeFileAtomic(file, `${JSON.stringify(next)}\n`, OWNER_ONLY);
    record = next;
    await onRecord?.(next);
  }

  return {
    current: () => ({ ...current, revision: record?.revision ?? null }),
    async compare(text) {
      const refused = localChangeRefusal(startText, text);
      if (refused !== null) return { refused };
      const settings = planSettingsOf(text);
      const onDisk = planSettingsOf(await readInstalled());
      const undone = differingKeys(onDisk, installed).filter((key) =>
        [settings, current.settings].every((each) => !isSameValue(onDisk[key], each[key])),
      );
      return undone.length > 0
        ? {
            refused: `spec.${undone.join(", spec.")} was installed here with another value, which is not in effect yet: run 'systemctl reload outlast-agent' first, or use that value`,
          }
        : { settings, changes: describeSettingsChange(current.settings, settings) };
    },
    async resolve(settings) {
      const loaded = await tryLoading(settings);
      return "refused" in loaded ? loaded : loaded.plan;
    },
    keep: (revision) => write(recordOf(revision, current.settings)),
    async adopt({ revision, settings }, mode) {
      const edited = mode === "catch-up" ? differingKeys(installed, record?.installed ?? installed) : [];
      const kept = Object.fromEntries(edited.map((key) => [key, installed[key]]));
      const loaded = await tryLoading({ ...settings, ...kept });
      if ("refused" in loaded && mode !== "leave") return loaded;
      const next = "refused" in loaded ? current : loaded;
      // For these keys, the applied value is later than one that was installed since the service started.
      const overridden = mode === "catch-up" ? differingKeys(next.settings, current.settings) : APPLIED_KEYS;
      const onDisk = planSettingsOf(await readInstalled());
      installed = settingsFrom((key) => (overridden.includes(key) ? onDisk : installed)[key]);
      await write({ ...recordOf(revision, next.settings), ...(mode === "leave" && { isRemoved: true }) });
      current = next;
      return null;
    },
  };
}

/** Opens the plan of a service on this machine. Throws OutlastError (exit 2 or 4). */
export const openServicePlan = (
  path: string,
  directory: string,
  runtime: PinningRuntime,
): Promise<PinnedPlanFile> =>
  openPlanFile({
    directory,
    readInstalled: () => readPlanText(path),
    load: async (text) => await pinPlan((await checkPlan(path, text)).plan, path, directory, runtime),
    onRecord: isInstalledPlan(path) ? updateAppliedMarker : undefined,
  });
