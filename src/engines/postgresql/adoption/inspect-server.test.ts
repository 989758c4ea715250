import assert from "node:assert/strict";
import { test } from "node:test";
import type { Plan } from "../../../core/plan/plan.ts";
import { dataDirectoryIn, disabledStartConf, includedFilesIn } from "./debian.ts";
import type { InspectedData } from "./inspect-server.ts";
import { pathInSubdirectory, pathOutsideSubdirectory } from "./data-subdirectory.ts";
import { parseOutlastObjects } from "./outlast-objects.ts";
import { isPatroni, parsePostmasterOpts, sendsBackup, restartingServiceOf } from "./running-server.ts";
import {
  autoConfConflicts,
  describeAdoptionChanges,
  settingNamesOf,
  maskConninfoPassword,
} from "./describe-changes.ts";

test("a server is inspected with the options that it was started with", () => {
  const opts = `/usr/lib/postgresql/15/bin/postgres "-D" "/var/lib/pg" "-c" "config_file=/etc/my pg.conf"\n`;
  assert.deepEqual(parsePostmasterOpts(opts), ["-c", "config_file=/etc/my pg.conf"]);
  assert.deepEqual(parsePostmasterOpts("/usr/bin/postgres\n"), []);
});

test("a service that would restart the server is named, unless it is Debian's or the caller's own", () => {
  const own = "0::/user.slice/session-3.scope\n";
  assert.equal(restartingServiceOf("0::/system.slice/postgresql-15.service\n", own), "postgresql-15.service");
  assert.equal(
    restartingServiceOf("0::/system.slice/system-postgresql.slice/postgresql@15-main.service\n", own),
    null,
  );
  assert.equal(restartingServiceOf("0::/user.slice/user@1000.service/app.slice/shell.scope\n", own), null);
  assert.equal(restartingServiceOf("0::/system.slice/ssh.service\n", "0::/system.slice/ssh.service\n"), null);
});

test("other supervisors and running base backups are detected from process titles", () => {
  assert.equal(isPatroni(["/usr/bin/python3", "/usr/bin/patroni", "/etc/patroni/15-main.yml"]), true);
  assert.equal(isPatroni(["vi", "/etc/patroni/config.yml"]), false);
  assert.equal(
    sendsBackup('postgres: 15/main: walsender copier 10.0.0.2(1) sending backup "pg_basebackup"'),
    true,
  );
  assert.equal(sendsBackup("postgres: 15/main: walsender copier 10.0.0.2(1) streaming 0/3000148"), false);
});

test("paths inside the data directory follow it into the subdirectory and back; others are unchanged", () => {
  assert.equal(pathInSubdirectory("/pg", "/pg/conf.d/a.conf"), "/pg/outlast-data/conf.d/a.conf");
  assert.equal(pathInSubdirectory("/pg", "/etc/postgresql.conf"), "/etc/postgresql.conf");
  assert.equal(pathOutsideSubdirectory("/pg", "/pg/outlast-data/postgresql.conf"), "/pg/postgresql.conf");
  assert.equal(pathOutsideSubdirectory("/pg", "/pg/outlast-data"), "/pg");
});

test("Debian's files give the data directory, and start at boot can be disabled", () => {
  assert.equal(dataDirectoryIn("#data_directory = 'x'\ndata_directory = '/srv/pg'\t# here\n"), "/srv/pg");
  assert.equal(dataDirectoryIn("port = 5432\n"), null);
  assert.deepEqual(includedFilesIn("include 'postgresql.base.conf'\ninclude_dir 'conf.d'\n"), [
    "postgresql.base.conf",
  ]);
  assert.equal(
    disabledStartConf("# auto, manual or disabled\n\nauto\n"),
    "# auto, manual or disabled\n\ndisabled\n",
  );
});

test("existing names are parsed from the output of single-user mode", () => {
  assert.deepEqual(parseOutlastObjects(`\t 1: found = "1 0 0"\t(typeid = 25, len = -1)\n`), {
    served: false,
    role: true,
    database: false,
  });
  assert.equal(parseOutlastObjects("FATAL"), null);
});

test("settings that would override Outlast's are found, and passwords are masked", () => {
  const auto = "work_mem = '9MB'\nprimary_conninfo = 'host=a'\n";
  assert.deepEqual(autoConfConflicts(auto), ["primary_conninfo = 'host=a'"]);
  assert.deepEqual(autoConfConflicts("recovery_target_time = 'x'\nprimary_slot_name = 'b'\n").length, 2);
  assert.deepEqual(settingNamesOf(["-c", "port=5433", "--wal-level=replica", "-i"]), ["port", "wal_level"]);
  assert.equal(maskConninfoPassword("host=a password=hush port=1"), "host=a password=… port=1");
  assert.equal(maskConninfoPassword("password = 'a b' user=c"), "password = … user=c");
});

test("the confirmation names the affected port, settings and slots", () => {
  const plan = {
    name: "shop",
    sites: [{ name: "paris", address: "10.0.0.1" }],
    strategy: { kind: "transaction-replication", candidates: ["paris"] },
  } as unknown as Plan;
  const data = {
    path: "/srv/pg",
    series: "15",
    isRunning: true,
    debian: null,
    slots: ["b"],
    autoConf: "synchronous_standby_names = 'b'\n",
  } as unknown as InspectedData;
  const server = {
    configFile: "/srv/pg/postgresql.conf",
    hbaFile: "/srv/pg/pg_hba.conf",
    port: "5433",
    options: ["-c", "work_mem=9MB"],
  };
  const description = describeAdoptionChanges({
    plan,
    site: "paris",
    memberDirectory: "/agent/member",
    data,
    server: {
      ...server,
      systemIdentifier: "1",
      primaryConninfo: "",
      primarySlotName: "",
      restoreCommand: "",
    },
    comparedSites: ["rome"],
  }).join("\n");
  for (const pattern of [
    /10\.0\.0\.1:5432 .* at port 5433/,
    /values of synchronous_standby_names/,
    /a consumer connects: b\./,
    /started with work_mem/,
    /system identifier matches that of rome/,
  ])
    assert.match(description, pattern);
});
