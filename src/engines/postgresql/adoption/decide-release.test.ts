import assert from "node:assert/strict";
import { test } from "node:test";
import { decideRelease, type ReleaseFacts } from "./decide-release.ts";
import type { AdoptionRecord } from "./record.ts";
import { restoredAutoConf } from "./release.ts";

const adopted: AdoptionRecord = {
  dataPath: "/srv/pg",
  home: null,
  log: null,
  system: "1",
  settings: "/srv/pg/postgresql.conf",
  access: "/srv/pg/pg_hba.conf",
  followed: null,
  slot: "",
  keepsUpstream: false,
  slotRemains: false,
  altered: [],
  startConf: null,
  entries: true,
  isBootstrapped: false,
  adopted: true,
  leaving: null,
};
const wasStandby = { ...adopted, followed: "host=10.0.0.9 user=copier" };
const never = { sealedEpoch: 0, promoted: null, following: null };
const leaving: ReleaseFacts = {
  site: "paris",
  memberDirectory: "/agent/member",
  adoptionRecord: adopted,
  hasUserDatabases: true,
  isDataComplete: true,
  agentState: { sealedEpoch: 3, promoted: { epoch: 3 }, following: null },
  otherSites: [],
  followTarget: null,
  reason: null,
};
const becomes = (changed: Partial<ReleaseFacts>) => {
  const decided = decideRelease({ ...leaving, ...changed });
  if (decided.kind === "refused") return decided.refusal.code;
  return decided.kind === "primary" ? "primary" : `standby: ${decided.connection}`;
};
const follows = { sealedEpoch: 3, promoted: { epoch: 1 }, following: { epoch: 3, source: "rome" } };

test("the last primary is released as a primary, unless another site waits for it or has taken over", () => {
  assert.equal(becomes({}), "primary");
  assert.equal(becomes({ otherSites: [{ site: "rome", primary: "paris" }] }), "ONLY_PRIMARY");
  assert.equal(
    becomes({ otherSites: [{ site: "rome", primary: "paris" }], reason: "moving out" }),
    "primary",
  );
  assert.equal(becomes({ otherSites: [{ site: "rome", primary: "rome" }] }), "FOLLOWS_NOBODY");
  assert.equal(becomes({ followTarget: "10.0.0.2" }), "IS_PRIMARY");
});

test("a standby needs its primary as a connection string, or as an address if the credentials are known", () => {
  assert.equal(becomes({ agentState: follows }), "NOBODY_TO_FOLLOW");
  assert.equal(becomes({ agentState: follows, followTarget: "10.0.0.2" }), "NOBODY_TO_FOLLOW");
  assert.equal(becomes({ agentState: follows, followTarget: "host=b user=c" }), "standby: host=b user=c");
  assert.equal(
    becomes({ agentState: follows, followTarget: "10.0.0.2", adoptionRecord: wasStandby }),
    "standby: host=10.0.0.9 user=copier host=10.0.0.2 hostaddr='' port=5432",
  );
});

test("a bootstrapped or cloned server keeps its last role; the sample ledger cannot be released", () => {
  assert.equal(becomes({ adoptionRecord: null }), "primary");
  assert.equal(becomes({ adoptionRecord: null, agentState: follows }), "NOBODY_TO_FOLLOW");
  assert.equal(
    becomes({ adoptionRecord: null, agentState: follows, followTarget: "host=b" }),
    "standby: host=b",
  );
  assert.equal(becomes({ adoptionRecord: null, agentState: never }), "FOLLOWS_NOBODY");
  assert.equal(becomes({ adoptionRecord: null, hasUserDatabases: false }), "NOT_ADOPTED");
});

test("a server whose agent never joined keeps its original role", () => {
  assert.equal(becomes({ agentState: never }), "primary");
  assert.equal(becomes({ agentState: never, adoptionRecord: wasStandby }), "standby: ");
  assert.equal(becomes({ isDataComplete: false }), "DATA_NOT_WHOLE");
});

test("an interrupted release resumes with its original role, whatever the state is by then", () => {
  const leaving = { kind: "standby", connection: "host=b" } as const;
  assert.equal(becomes({ agentState: never, adoptionRecord: { ...adopted, leaving } }), "standby: host=b");
});

test("ALTER SYSTEM settings are restored if the server has its original role", () => {
  const now = "# remark\nwork_mem = '9MB'\nprimary_conninfo = 'host=new'\n";
  const named = { ...adopted, altered: ["synchronous_standby_names = 'b'"] };
  assert.equal(
    restoredAutoConf(now, named, { kind: "primary" }),
    "# remark\nwork_mem = '9MB'\nsynchronous_standby_names = 'b'\n",
  );
  const standby = { kind: "standby", connection: "host=b password='x'" } as const;
  assert.equal(
    restoredAutoConf(now, named, standby, ["max_wal_senders = 16"]),
    "# remark\nwork_mem = '9MB'\nprimary_conninfo = 'host=b password=''x'''\nmax_wal_senders = 16\n",
  );
  const once = restoredAutoConf(now, named, standby, ["max_wal_senders = 16"]);
  assert.equal(restoredAutoConf(once, named, standby, ["max_wal_senders = 16"]), once);
  const slotted = {
    ...wasStandby,
    slot: "b",
    altered: ["primary_slot_name = 'b'", "primary_conninfo = 'host=a'"],
  };
  assert.equal(
    restoredAutoConf("", slotted, { kind: "standby", connection: "" }),
    "primary_conninfo = 'host=a'\nprimary_slot_name = ''\n",
  );
});

test("a standby that never left its upstream server keeps its slot, unless it is given another source", () => {
  const altered = ["primary_conninfo = 'host=a'", "primary_slot_name = 'b'"];
  const record = { ...wasStandby, slot: "b", keepsUpstream: true, altered };
  const text = `${altered.join("\n")}\n`;
  assert.equal(restoredAutoConf(text, record, { kind: "standby", connection: "" }), text);
  assert.equal(
    restoredAutoConf(text, record, { kind: "standby", connection: "host=c" }),
    "primary_conninfo = 'host=c'\nprimary_slot_name = ''\n",
  );
});
