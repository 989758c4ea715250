import assert from "node:assert/strict";
import { test } from "node:test";
import { claimUsers, relabelRefusal } from "./claim-users.ts";
import { claimGroups, describeClaims, namesOf } from "./claims.ts";
import { type ApplicationFacts, applicationConditions } from "./conditions.ts";
import { type ClaimBackup, emptinessRefusal } from "./history.ts";
import { parseApplicationSpec } from "./resources.ts";
import { applicationSamples } from "./metrics.ts";
import { testConfiguration } from "./restore-tests/result.ts";
import { chooseSnapshotClasses } from "./snapshots.ts";
import { repositoryTarget } from "./job/network-probes.ts";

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

test("with restore tests, an application is ready only after a recent, recorded pass with its current settings", () => {
  const spec = specWith({ restoreTest: { every: "1d", records: "s3:https://s3.example.test/proof" } });
  const now = state.latestBackup.time;
  const passed = {
    backup: "1",
    start: now,
    end: now,
    outcome: "passed",
    hasCheck: false,
    configuration: testConfiguration(spec, state),
  } as const;
  const cases: Record<string, ApplicationFacts["state"]> = {
    LiveFiles: { latestTest: passed },
    NotTested: {},
    TestFailed: { latestTest: { ...passed, outcome: "failed" } },
    TestOverdue: { latestTest: { ...passed, end: "2026-12-30T09:00:00Z" } },
    TestOutdated: { latestTest: { ...passed, configuration: "" } },
    RecordNotStored: { latestTest: passed, unsentTests: [passed] },
  };
  for (const [reason, change] of Object.entries(cases))
    assert.equal(
      applicationConditions({ spec, allSpecs: [], claims, now, state: { ...state, ...change } })["Ready"]
        ?.reason,
      reason,
    );
});

test("a standby is no problem in the metrics, but an outdated status is", () => {
  const conditions = [
    { type: "Ready", status: "False", reason: "Standby" },
    { type: "Observed", status: "True", lastTransitionTime: "2027-01-01T10:00:00Z" },
  ];
  const severities = (now: string) =>
    applicationSamples({ ...claim("shop"), spec: specWith(), status: { ...state, conditions } }, now).flatMap(
      ({ labels }) => labels?.["severity"] ?? [],
    );
  assert.deepEqual(
    [severities("2027-01-01T10:01:00Z"), severities("2027-01-01T10:09:00Z")],
    [[], ["unknown"]],
  );
});

test("the metrics, which need no credentials, name only the application and error codes", () => {
  const conditions = [
    { type: "Ready", status: "False", reason: "NoBackup", message: `${repository}: denied` },
  ];
  const resource = { ...claim("shop"), metadata: { name: "shop", namespace: "sales" }, spec: specWith() };
  const samples = applicationSamples(
    { ...resource, status: { ...state, conditions } },
    "2027-01-01T10:01:00Z",
  );
  assert.deepEqual(
    new Set(samples.flatMap(({ labels = {} }) => Object.values(labels))),
    new Set(["sales/shop", "backups", "NO_BACKUP", "failing", "APPLICATION_NOT_PROTECTED", "unknown"]),
  );
});

test("under SELinux, a Job shares a volume only with pods of its own level", () => {
  const isRefused = (level: string | undefined, jobLevel: string | undefined) => {
    const spec = {
      securityContext: { seLinuxOptions: { level } },
      containers: [{}],
      volumes: [{ persistentVolumeClaim: { claimName: "a" } }],
    };
    return relabelRefusal(claimUsers([{ ...claim("pod"), spec }], ["a"]), jobLevel) !== null;
  };
  assert.deepEqual(
    [
      isRefused(undefined, undefined),
      isRefused("s0:c26,c5", "s0:c5,c26"),
      isRefused(undefined, "s0:c5,c26"),
      isRefused("s0:c1,c2", "s0:c5,c26"),
    ],
    [false, false, true, true],
  );
});

test("snapshots need one class of the claim's driver, and classes that delete their copies", () => {
  const storageClasses = [
    ["disk", "a", "Delete"],
    ["kept", "a", "Retain"],
    ["other", "b", "Delete"],
  ].map(([name = "", provisioner = "", reclaimPolicy = ""]) => ({
    metadata: { name },
    provisioner,
    reclaimPolicy,
  }));
  function choose(storageClassName: string, policies: string[], change: object = {}) {
    const classes = policies.map((deletionPolicy, index) => ({
      ...claim(String(index)),
      driver: "a",
      deletionPolicy,
    }));
    const chosen = chooseSnapshotClasses(
      [{ ...claim("a"), spec: { ...claim("a").spec, storageClassName } }],
      specWith(change),
      storageClasses,
      classes,
    );
    return "reason" in chosen ? chosen.reason : chosen.get("a");
  }
  assert.equal(choose("disk", ["Retain", "Delete"]), "1");
  assert.equal(choose("other", ["Delete"]), "SnapshotClassMissing");
  assert.equal(choose("disk", ["Delete", "Delete"]), "SnapshotClassMissing");
  assert.equal(choose("disk", ["Delete", "Delete"], { snapshots: { classNames: ["1"] } }), "1");
  assert.equal(choose("kept", ["Delete"]), "StorageClassRetains");
  assert.equal(choose("disk", ["Delete"], { temporaryStorageClassName: "kept" }), "StorageClassRetains");
  assert.equal(choose("kept", ["Delete"], { temporaryStorageClassName: "disk" }), "0");
  assert.equal(choose("kept", ["Delete"], { temporaryStorageClassName: "other" }), "StorageClassMissing");
});

test("the isolation probe finds the repository's address in each spelling", () => {
  const spellings = [
    "sftp:u@h:/d",
    "sftp://u@h:2222//d",
    "s3:h/b",
    "s3:http://h/b",
    "s3:https://[::1]:9000/b",
  ];
  assert.deepEqual(
    spellings.map((each) => Object.values(repositoryTarget(each)).join(" ")),
    ["h 22", "h 2222", "h 443", "h 80", "::1 9000"],
  );
});
