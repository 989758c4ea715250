// Finds the ApplicationBackups and RecoveryPlans among a file's Kubernetes objects, and validates them. Pure.
import * as z from "zod";
import type { Plan } from "../../../../core/plan/plan.ts";
import { isBalancerOnly } from "../../../../plan/balancer-only/detect.ts";
import { parsePlan } from "../../../../plan/parse.ts";
import { type Fields, isMap } from "../../../../platform/yaml/fields.ts";
import type { YamlFinding, YamlPath } from "../../../../platform/yaml/finding.ts";
import { type KeyPosition, normalisedYaml, readYaml } from "../../../../platform/yaml/read-yaml.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { problemOf } from "../condition-error.ts";
import {
  type ApplicationSpec,
  applicationSpecSchema,
  NAME_RULE,
  parseApplicationSpec,
} from "../resources.ts";
import { API_VERSION } from "../../../../core/results/drill-result.ts";

const OBJECTS_MAX = 200;

export interface LocatedObject {
  readonly object: KubernetesObject;
  readonly locate: (...path: YamlPath) => KeyPosition;
}

export interface ApplicationObjects {
  readonly applications: readonly (LocatedObject & { readonly spec: ApplicationSpec })[];
  readonly plans: readonly (LocatedObject & { readonly plan: Plan })[];
  readonly errors: readonly YamlFinding[];
}

/** The schema drops unknown keys, and a misspelt objective would then pass. */
function unknownKeys(written: unknown, parsed: unknown, path: YamlPath): YamlPath[] {
  if (Array.isArray(written) && Array.isArray(parsed))
    return written.flatMap((item, index) => unknownKeys(item, parsed[index], [...path, index]));
  if (!isMap(written) || !isMap(parsed)) return [];
  return Object.keys(written).flatMap((key) =>
    Object.hasOwn(parsed, key) ? unknownKeys(written[key], parsed[key], [...path, key]) : [[...path, key]],
  );
}

/** An unknown kind of Outlast's API group is a misspelling. */
const isChecked = ({ apiVersion, kind }: Fields): boolean =>
  kind === "ApplicationBackup" ||
  (String(apiVersion).startsWith("outlast.dev/") && !/(?:Request|^ClusterSet)$/.test(String(kind)));

const applicationSchema = z.object({
  apiVersion: z.literal(API_VERSION),
  kind: z.literal("ApplicationBackup"),
  metadata: z.looseObject({ name: z.string().max(NAME_RULE.maxLength).regex(new RegExp(NAME_RULE.pattern)) }),
  spec: applicationSpecSchema,
  status: z.unknown().optional(),
});

function locateObjects(text: string, file: string, errors: YamlFinding[]): LocatedObject[] {
  let nextLine = 0;
  return normalisedYaml(text)
    .split(/^(?=---(?:\s|$))/m)
    .flatMap((document) => {
      const linesBefore = nextLine;
      nextLine += document.split("\n").length - 1;
      if (
        !/\b(?:ApplicationBackup|RecoveryPlan|outlast\.dev\/v\w+)\b/.test(
          document.replaceAll(/^(?:---)? *#.*/gm, ""),
        )
      )
        return [];
      const inFile = <T extends KeyPosition>(position: T): T => ({
        ...position,
        line: position.line + linesBefore,
      });
      const yaml = readYaml(document, file, "an object", z.unknown());
      errors.push(...yaml.findings().map(inFile));
      const items = isMap(yaml.raw) && Array.isArray(yaml.raw["items"]) ? yaml.raw["items"] : null;
      return (items ?? [yaml.raw]).flatMap((object: unknown, index) => {
        if (!isMap(object) || !isChecked(object)) return [];
        const locate = (...path: YamlPath): KeyPosition =>
          inFile(yaml.locate(items === null ? path : ["items", index, ...path]));
        if (isMap(object["metadata"]) && typeof object["metadata"]["name"] === "string")
          return { object: object as KubernetesObject, locate };
        errors.push({
          level: "error",
          file,
          ...locate("metadata", "name"),
          message: "the object has no name",
        });
        return [];
      });
    });
}

export function readApplicationObjects(text: string, file: string): ApplicationObjects {
  const errors: YamlFinding[] = [];
  const applications: ApplicationObjects["applications"][number][] = [];
  const plans: ApplicationObjects["plans"][number][] = [];
  const all = locateObjects(text, file, errors);
  const namespace = all.find(({ object }) => object.metadata.namespace !== undefined)?.object.metadata
    .namespace;
  for (const [index, located] of all.slice(0, OBJECTS_MAX + 1).entries()) {
    const { kind, metadata } = located.object;
    const refuse = (message: string, ...path: YamlPath): void =>
      void errors.push({ level: "error", file, ...located.locate(...path), message });
    if (index === OBJECTS_MAX) refuse(`a file can have at most ${OBJECTS_MAX} applications and plans`);
    else if ((metadata.namespace ?? namespace) !== namespace)
      refuse("dependencies do not cross namespaces: check each namespace by itself", "metadata", "namespace");
    else if (
      all.slice(0, index).some(({ object }) => object.kind === kind && object.metadata.name === metadata.name)
    )
      refuse(`${kind} ${metadata.name} is defined twice`, "metadata", "name");
    else if (kind !== "RecoveryPlan") {
      const { data, error } = applicationSchema.safeParse(located.object);
      for (const { message, path } of error?.issues ?? []) refuse(message, ...(path as YamlPath));
      if (data === undefined) continue;
      for (const path of unknownKeys(located.object, data, [])) refuse("unknown key", ...path);
      if (
        applications.some(
          ({ spec }) => spec.repository.replace(/\/$/, "") === data.spec.repository.replace(/\/$/, ""),
        )
      )
        refuse("each application needs its own repository", "spec", "repository");
      try {
        const spec = parseApplicationSpec(located.object);
        applications.push({ ...located, spec });
      } catch (cause) {
        refuse(problemOf(cause).message, "spec");
      }
    } else if (!isBalancerOnly(JSON.stringify(located.object))) {
      const parsed = parsePlan(JSON.stringify(located.object), file);
      if ("plan" in parsed) plans.push({ ...located, plan: parsed.plan });
      else for (const { path, message } of parsed.errors) refuse(`${path}: ${message}`);
    }
  }
  if (applications.length + errors.length === 0)
    errors.push({
      level: "error",
      file,
      line: 1,
      column: 1,
      path: "",
      message: "the file has no ApplicationBackup",
    });
  return { applications, plans, errors };
}
