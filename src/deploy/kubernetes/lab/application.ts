// Reads the manifests and images of a team's application, which a lab's clusters run on the plan's claims.
import { resolve } from "node:path";
import { parseAllDocuments, type Tags } from "yaml";
import * as z from "zod";
import { usageError } from "../../../core/outcome.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { readUserText } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { isMap } from "../../../platform/yaml/fields.ts";
import { normalisedYaml } from "../../../platform/yaml/read-yaml.ts";
import { LAB_PLAN_NAMESPACE } from "../../../verify/sites/kubernetes/cluster.ts";

export interface ApplicationFiles {
  readonly manifests?: readonly string[];
  /** Archives in the format of `docker save`. */
  readonly image?: readonly string[];
}

export interface LabApplication {
  readonly objects: readonly object[];
  readonly imageArchives: readonly string[];
}

/** The lab has its own. */
const REPLACED_KINDS = ["Namespace", "RecoveryPlan"];
const READ_ARCHIVE_MS = 300_000;

const manifestSchema = z.looseObject({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.looseObject({}),
});
const archiveIndex = z.array(z.object({ RepoTags: z.array(z.string()).nullish() }));

async function readManifests(file: string): Promise<object[]> {
  // kubectl reads YAML 1.1, in which a file mode such as 0644 is octal, but leaves dates and times as text.
  const customTags = (tags: Tags) =>
    tags.filter(
      (each) => typeof each === "string" || !(each.format === "TIME" || each.tag.endsWith(":timestamp")),
    );
  return parseAllDocuments(normalisedYaml(await readUserText(file)), { version: "1.1", customTags }).flatMap(
    (document, index) => {
      const [error] = document.errors;
      if (error !== undefined) throw new Error(error.message.split(":\n")[0]);
      const value: unknown = document.toJS();
      if (value === null) return [];
      const parsed = z
        .array(manifestSchema)
        .safeParse(isMap(value) && "items" in value ? value["items"] : [value]);
      if (!parsed.success) throw new Error(`document ${index + 1} lacks apiVersion, kind or metadata`);
      return parsed.data
        .filter(({ kind }) => !REPLACED_KINDS.includes(kind))
        .map((object) => ({ ...object, metadata: { ...object.metadata, namespace: LAB_PLAN_NAMESPACE } }));
    },
  );
}

async function readImageNames(archive: string): Promise<string[]> {
  const members = ["--no-anchored", "manifest.json"];
  const { code, stdout, stderr } = await runCommand(["tar", "-xOf", archive, ...members], {
    timeoutMs: READ_ARCHIVE_MS,
  });
  if (code !== 0) throw new Error(stderr.split("\n")[0]);
  return archiveIndex.parse(JSON.parse(stdout)).flatMap(({ RepoTags }) => RepoTags ?? []);
}

/** An archive does not keep a registry's digest. */
const withoutDigest = (image: string): string => image.replace(/@.*/, "");
const shortName = (image: string): string => image.replace(/^(?:docker\.io\/)?(?:library\/)?|:latest$/g, "");

/** Makes every container use its imported image, because a lab reaches no registry. */
function withImportedImages(objects: readonly object[], imported: readonly string[]): object[] {
  function useImported(container: unknown): unknown {
    if (!isMap(container) || typeof container["image"] !== "string") return container;
    const image = withoutDigest(container["image"]);
    if (imported.map(shortName).includes(shortName(image)))
      return { ...container, image, imagePullPolicy: "Never" };
    throw usageError(
      `the manifests use the image ${image}, but the archives have ${imported.join(", ") || "no tagged image"}`,
      "--image",
      `run 'docker save -o FILE ${image}', and add --image FILE`,
    );
  }
  return JSON.parse(JSON.stringify(objects), (key, value: unknown) =>
    ["containers", "initContainers"].includes(key) && Array.isArray(value) ? value.map(useImported) : value,
  ) as object[];
}

async function readEach<T>(
  files: readonly string[],
  read: (file: string) => Promise<T[]>,
  remedy: string,
): Promise<T[]> {
  const readOne = (file: string) =>
    read(file).catch((cause: unknown) => {
      throw usageError(`cannot read the file: ${errorMessage(cause)}`, file, remedy);
    });
  return (await Promise.all(files.map(readOne))).flat();
}

/** Throws USAGE. */
export async function loadLabApplication(
  { workload }: Pick<Plan, "workload">,
  { manifests = [], image = [] }: ApplicationFiles,
): Promise<LabApplication> {
  const objects = await readEach(manifests, readManifests, "name a YAML or JSON file of Kubernetes objects");
  if (workload.program?.claims !== undefined && objects.length === 0)
    throw usageError(
      "the plan has claims, so the lab needs the application that uses them, but it was given no objects",
      "--manifests",
      "add --manifests with the application's objects, and --image with an archive of its images",
    );
  const imageArchives = image.map((file) => resolve(file));
  const names = await readEach(
    imageArchives,
    readImageNames,
    "create it with 'docker save' or 'podman save'",
  );
  return { objects: withImportedImages(objects, names), imageArchives };
}
