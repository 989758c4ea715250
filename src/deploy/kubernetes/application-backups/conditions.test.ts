import assert from "node:assert/strict";
import { test } from "node:test";
import { claimGroups, claimUsers, describeClaims, namesOf } from "./claims.ts";
import { type ApplicationFacts, applicationConditions } from "./conditions.ts";
import { type ClaimBackup, emptinessRefusal } from "./history.ts";
import { parseApplicationSpec } from "./resources.ts";

const repository = "s3:https://s3.example.test/shop";
const specWith = (change: object = {}) =>
  parseApplicationSpec({
    apiVersion: "",
    kind: "",
    metadata: { name: "shop" },
    spec: {
      selector: { matchLabels: { app: "shop" } },
      repository,
      secretName: "s",
      every: "1h",
      rpo: "2h",
      job: { runAsUser: 9 },
      ...change,
    },
  });
const claim = (name: string, { uid = name, app = "shop", mode = "ReadWriteOnce" } = {}) => ({
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { name, uid, labels: { app } },
  spec: { accessModes: [mode], resources: { requests: { storage: "1Gi" } } },
  status: { phase: "Bound" },
});
const claims = [claim("a"), claim("b")];
const backupWith = (...files: number[]): ClaimBackup => ({
  id: "1",
  epoch: 1,
  time: "2027-01-01T10:00:00Z",
  consistency: "LiveFiles",
  claims: describeClaims(claims, [], []).map((each, at) => ({
    ...each,
    snapshot: "0",
    files: files[at] ?? 1,
    bytes: 1,
    users: [9],
    groups: [],
  })),
});
const state = { repository, latestBackup: backupWith() };

test("an application is ready only if a recent backup has exactly its claims", () => {
  const cases: [string, Partial<ApplicationFacts>][] = [
    ["True LiveFiles", {}],
    ["True LiveFiles", { claims: [claim("a")], spec: specWith({ ignoredClaims: ["b"] }) }],
    ["False NoClaims", { claims: [], state: { repository } }],
    ["False NoBackup", { state: { repository } }],
    ["False NoBackup", { spec: specWith({ repository: `${repository}2` }) }],
    ["False Standby", { claims: [] }],
    ["False ForeignClaims", { claims: [claim("a", { uid: "new" })] }],
    ["False ClaimsMissing", { claims: [claim("a"), claim("b", { uid: "new" })] }],
    ["False ClaimsNotSelected", { claims: [...claims, claim("c", { app: "other" })] }],
    ["False ClaimsNotBackedUp", { claims: [...claims, claim("c")] }],
    ["False OtherOwners", { spec: specWith({ job: { runAsUser: 8 } }) }],
    ["False RpoMissed", { now: "2027-01-01T12:00:01Z" }],
    ["Unknown ClockSkew", { now: "2027-01-01T09:00:00Z" }],
    ["False RestoreIncomplete", { state: { ...state, heldClaims: ["a"] } }],
    ["False RepositoryFull", { state: { ...state, failure: { reason: "RepositoryFull", message: "" } } }],
  ];
  for (const [expected, change] of cases) {
    const { Ready } = applicationConditions({
      spec: specWith(),
      allSpecs: [],
      claims,
      state,
      now: "2027-01-01T11:00:00Z",
      ...change,
    });
    assert.equal(`${Ready?.status} ${Ready?.reason}`, expected);
  }
});

test("a spec is refused if its schedule cannot meet its RPO, or its repository would be in the pod", () => {
  for (const change of [{ rpo: "1h" }, { repository: "/backups" }, { schedule: { cron: "* * * * *" } }])
    assert.throws(() => specWith(change), { reason: "InvalidSpec" });
});

test("a claim that has lost all its files stops the backups, unless that is expected", () => {
  assert.match(String(emptinessRefusal(backupWith(5, 0), backupWith(5, 5), [])), /no files: b\./);
  assert.match(String(emptinessRefusal(backupWith(0, 0), undefined, [])), /no files: a, b\./);
  assert.equal(emptinessRefusal(backupWith(5, 0), backupWith(5, 5), ["b"]), null);
  assert.equal(emptinessRefusal(backupWith(5, 0), backupWith(5, 0), []), null);
});

test("claims are grouped by the pods that share them, also while the pods are stopped", () => {
  const all = [
    ...["a", "b", "c", "d"].map((name) => claim(name)),
    claim("shared", { mode: "ReadWriteMany" }),
  ];
  const pods = ["a b shared", "b c", "d shared"].map((name) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: { volumes: name.split(" ").map((claimName) => ({ persistentVolumeClaim: { claimName } })) },
  }));
  const described = describeClaims(
    all,
    claimUsers(
      pods,
      all.map(({ metadata }) => metadata.name),
    ),
    [],
  );
  assert.deepEqual(claimGroups(described).map(namesOf), [["a", "b", "c"], ["d"], ["shared"]]);
  assert.deepEqual(describeClaims(all, [], described), described);
});
