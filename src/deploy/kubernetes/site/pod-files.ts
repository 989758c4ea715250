// Decides where a pod finds its plan and the files that the plan names, and builds their volumes. Pure.
//
// Each Secret is mounted whole at a fixed directory, and the pod's copy of the plan points there. A changed Secret
// therefore reaches running pods, and a path in a plan cannot cover a file of the image.
import { DEFAULT_SECRET_FILE } from "../../../core/plan/east-west.ts";
import { isMap } from "../../../platform/yaml/fields.ts";
import { INSTALL_PATHS } from "../../systemd/layout.ts";
import { OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";

const { configuration } = INSTALL_PATHS;

/** The mount path of each volume with configuration. */
export const POD_DIRECTORIES = {
  plan: `${configuration}/plan`,
  certificates: `${configuration}/certificates`,
  backup: `${configuration}/secrets/backup`,
  dns: `${configuration}/secrets/dns`,
  health: `${configuration}/secrets/health`,
  "east-west": `${configuration}/secrets/east-west`,
  roles: `${configuration}/secrets/roles`,
  notify: `${configuration}/secrets/notify`,
  geography: `${configuration}/geography`,
} as const;
export type PodVolumeName = keyof typeof POD_DIRECTORIES;

export const POD_PLAN_FILE = `${POD_DIRECTORIES.plan}/plan.yaml`;

export const baseName = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

export const readOnlyMount = (name: PodVolumeName) => ({
  name,
  mountPath: POD_DIRECTORIES[name],
  readOnly: true,
});

export const secretVolume = (name: PodVolumeName, secretName: string): object => ({
  name,
  secret: {
    secretName,
    defaultMode: 0o400,
    ...(name === "roles" || name === "notify" ? { optional: true } : {}),
  },
});

/** The plan is stored in the pod's annotations, so a pod keeps the plan that it started with. */
export const PLAN_VOLUME = {
  name: "plan",
  downwardAPI: {
    items: [
      { path: "plan.yaml", fieldRef: { fieldPath: `metadata.annotations['${OPERATOR_ANNOTATIONS.plan}']` } },
    ],
  },
} as const;

type Fields = Readonly<Record<string, unknown>>;

/** Replaces the map at `path`. A document that has none there is returned as it is. */
function changeMap(
  document: unknown,
  [key, ...rest]: readonly string[],
  change: (map: Fields) => unknown,
): unknown {
  if (!isMap(document)) return document;
  if (key === undefined) return change(document);
  return key in document ? { ...document, [key]: changeMap(document[key], rest, change) } : document;
}

/** Moves the value of every key that names a file, at any depth. */
function moveFiles(value: unknown, volume: PodVolumeName): unknown {
  if (Array.isArray(value)) return value.map((item) => moveFiles(item, volume));
  if (!isMap(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [
      key,
      typeof inner === "string" && /^file$|File$/.test(key)
        ? `${POD_DIRECTORIES[volume]}/${baseName(inner)}`
        : moveFiles(inner, volume),
    ]),
  );
}

/** Returns a plan document whose files are in the pod's volumes. Without a claim, the geography file is in the image. */
export function withPodPaths(
  document: unknown,
  { hasGeographyClaim }: { readonly hasGeographyClaim: boolean },
): unknown {
  const moves: readonly (readonly [readonly string[], (map: Fields) => unknown])[] = [
    [["backup"], (backup) => moveFiles(backup, "backup")],
    [["proof"], (proof) => moveFiles(proof, "backup")],
    [["notify"], (notify) => moveFiles(notify, "notify")],
    [["balancer", "dns"], (dns) => moveFiles(dns, "dns")],
    [["balancer", "health"], (health) => moveFiles(health, "health")],
    [["balancer", "geography"], (map) => (hasGeographyClaim ? moveFiles(map, "geography") : map)],
    [["eastWest"], (eastWest) => moveFiles({ secretFile: DEFAULT_SECRET_FILE, ...eastWest }, "east-west")],
  ];
  return moves.reduce((moved, [path, change]) => changeMap(moved, ["spec", ...path], change), document);
}

/** Returns a plan document in which `site` has this endpoint. */
export const withSiteEndpoint = (document: unknown, site: string, endpoint: string): unknown =>
  changeMap(document, ["spec"], (spec) => ({
    ...spec,
    sites: (spec["sites"] as readonly Fields[]).map((each) =>
      each["name"] === site ? { ...each, endpoint } : each,
    ),
  }));
