// Error catalogue entries for measurements and load clients.
import type { ErrorEntries } from "./entry.ts";

export const VERIFY_MEASURE_ERRORS = {
  ANOTHER_TARGET: {
    exitCodes: [3],
    meaning:
      "A machine tried to join a measurement, but its target does not contain that measurement's run, so it is a different database.",
    remedy: "Use the same database as the first machine.",
  },
  APPLICATION_UNREADABLE: {
    exitCodes: [2],
    meaning: "The file given with --application does not exist or cannot be read.",
    remedy: "Check the path and permissions of the YAML file that describes the HTTP target.",
  },
  BAD_ANSWER: {
    exitCodes: [],
    meaning:
      "A load client received invalid HTTP, or a successful status with a body in an unexpected format. The outcome of the request is recorded as indeterminate.",
    remedy: "Check that the address leads to the ledger, and that no proxy alters its responses.",
  },
  BROKEN: {
    exitCodes: [],
    meaning: "A load client's connection failed with an error that has no more specific code.",
    remedy:
      "No action is needed during a fault. If it occurs without one, check the network and the ledger's log.",
  },
  CLOCKS_NOT_COMPARED: {
    exitCodes: [3],
    meaning:
      "A machine joined a measurement, but the first machine stopped responding before their clock offset could be measured.",
    remedy: "When the first machine is reachable, join again with a different --place.",
  },
  CONNECTION_CLOSED: {
    exitCodes: [],
    meaning: "The connection was closed before a load client received its response.",
    remedy:
      "No action is needed during a fault. If it occurs without one, check the logs of the ledger and the balancer.",
  },
  CONNECT_TIMEOUT: {
    exitCodes: [],
    meaning: "A load client could not connect before the request's deadline. The request was not sent.",
    remedy:
      "No action is needed during a fault. If it occurs without one, check the route to the target or increase --deadline.",
  },
  FIRST_GONE: {
    exitCodes: [3],
    meaning:
      "The first machine of a measurement refused the connection, so its measurement has ended or it listens on another address.",
    remedy:
      "Check that the measurement is running and that the address is correct. If the history could not be uploaded, copy it to the first machine and pass it to 'outlast measure finish' with --history.",
  },
  FIRST_NOT_REACHED: {
    exitCodes: [3],
    meaning: "The first machine of a measurement did not respond, because of a timeout or a network error.",
    remedy:
      "Check the address and any firewall between the machines. If the history could not be uploaded, copy it to the first machine and pass it to 'outlast measure finish' with --history.",
  },
  HISTORY_NOT_HANDED_OVER: {
    exitCodes: [3],
    meaning:
      "A machine that joined a measurement could not upload its history to the first machine. The history is kept locally.",
    remedy: "Copy the file to the first machine, and run 'outlast measure finish ID --history FILE' there.",
  },
  HISTORY_REFUSED: {
    exitCodes: [2],
    meaning:
      "The history of a joined machine was rejected. It is malformed or too large, belongs to another run or location, or has already been merged.",
    remedy: "Pass the history.jsonl whose path the joined machine printed for this measurement.",
  },
  JOINED_ELSEWHERE: {
    exitCodes: [2],
    meaning: "'outlast measure finish' was run on a machine that only joined the measurement.",
    remedy:
      "Copy the history to the machine that started the measurement, and run 'outlast measure finish ID --history FILE' there.",
  },
  LATE_ANSWER: {
    exitCodes: [],
    meaning: "A request succeeded, but only after its deadline, so the report counts it as downtime.",
    remedy: "Increase --deadline if your applications wait longer than the measurement did.",
  },
  MEASUREMENT_ENDED: {
    exitCodes: [3],
    meaning: "A machine tried to join a measurement that has already ended.",
    remedy: "Start a new measurement on the first machine and join it.",
  },
  NOTHING_LEFT: {
    exitCodes: [3],
    meaning:
      "An interrupted measurement cannot be finished because its test data is no longer in the target, so data loss cannot be determined.",
    remedy: "Run a new measurement.",
  },
  NOTHING_MEASURED: {
    exitCodes: [2],
    meaning: "'outlast measure mark' found no matching running measurement in the evidence directory.",
    remedy: "Run it on the measuring machine, with the same --evidence directory as the measurement.",
  },
  NOTHING_RECORDED: {
    exitCodes: [2],
    meaning: "The measurement stopped before it recorded a history, so it cannot be finished.",
    remedy: "Repeat the measurement. 'outlast measure clean' removes any data that it left in the database.",
  },
  NOT_ACKNOWLEDGED: {
    exitCodes: [],
    meaning:
      "The plan's write command failed or timed out during a drill. The outcome of the write is recorded as indeterminate.",
    remedy:
      "No action is needed during a fault. If it occurs without one, check the write command in spec.workload.program.clients.",
  },
  NOT_A_MEASUREMENT: {
    exitCodes: [2],
    meaning: "The id given to 'outlast measure finish' belongs to a lab drill, whose lab no longer exists.",
    remedy: "Run the drill again, or give the id of a measurement.",
  },
  NOT_BEGUN: {
    exitCodes: [3],
    meaning:
      "A machine tried to join a measurement before the first machine's clients had made a successful request.",
    remedy: "Join after the first machine prints the join command.",
  },
  NOT_JOINED: {
    exitCodes: [3],
    meaning: "The first machine of a measurement received a request for a location that has not joined it.",
    remedy: "Join the measurement with the command that the first machine printed.",
  },
  NOT_RECORDED: {
    exitCodes: [],
    meaning:
      "A measurement process was killed, and this write may have been sent without being recorded. It is added to the history with an indeterminate outcome.",
    remedy: "No action is needed. The write counts as neither acknowledged nor lost.",
  },
  NOT_RESOLVED: {
    exitCodes: [],
    meaning:
      "A load client could not resolve the workload's host name before the request's deadline. The request was not sent.",
    remedy:
      "No action is needed during a fault. If it occurs without one, check the resolver and the balancers' DNS servers.",
  },
  NOT_SERVING: {
    exitCodes: [],
    meaning: "The application's health check failed when a drill's client ran it.",
    remedy:
      "No action is needed during a fault. If it occurs without one, check the application and its health check in spec.workload.program.",
  },
  NOT_UNDERSTOOD: {
    exitCodes: [3],
    meaning:
      "Two machines of a measurement could not parse each other's messages, or the server at the join address is not an Outlast measurement.",
    remedy:
      "Use the HOST:PORT that the first machine printed, and the same Outlast version on both machines.",
  },
  NOT_UNFINISHED: {
    exitCodes: [2],
    meaning: "The measurement given to 'outlast measure finish' is still running or has already finished.",
    remedy:
      "End a running measurement with 'outlast measure mark end'. See a finished one with 'outlast drill show ID'.",
  },
  NO_CONNECTION_FREE: {
    exitCodes: [],
    meaning:
      "Every connection of a load client's pool stayed busy until the request's deadline. The request was not sent.",
    remedy:
      "If this continues after a failover, pooled connections are still waiting on the old primary. Set query or socket timeouts in applications that use such a pool.",
  },
  OTHER: {
    exitCodes: [],
    meaning: "A report groups errors under this code when a run has too many distinct error codes to list.",
    remedy: "Read the error field of the failed operations in the run's history.",
  },
  PLACES_FULL: {
    exitCodes: [3],
    meaning: "The measurement has reached its limit of joined machines.",
    remedy: "Measure from fewer machines.",
  },
  READ_BACK_INCOMPLETE: {
    exitCodes: [],
    meaning:
      "A read of the final read-back did not complete, so the report may be unable to state the RPO or verify the writes.",
    remedy:
      "Check the report's notes for the site or replica that did not respond. For a measurement, run 'outlast measure finish' when the target is available again.",
  },
  SETTINGS_UNREADABLE: {
    exitCodes: [2],
    meaning:
      "The measurement's evidence directory has no valid record of its settings, so it cannot be finished.",
    remedy: "Repeat the measurement. 'outlast measure clean' removes any data that it left in the database.",
  },
  SEVERAL_MEASURED: {
    exitCodes: [2],
    meaning: "Several measurements are running, and 'outlast measure mark' was not told which one to mark.",
    remedy: "Add one of the ids that the message lists.",
  },
  SITES_NOT_FINISHED: {
    exitCodes: [2],
    meaning:
      "'outlast measure finish' was given a measurement with --site. Convergence is timed while it happens, so it cannot be measured afterwards.",
    remedy:
      "Repeat the measurement. 'outlast measure clean' with the same --site options removes any rows that it left.",
  },
  SITES_NOT_REPLICATING: {
    exitCodes: [3],
    meaning:
      "Before the fault, a site given with --site did not receive another site's test writes within the time that --settle allows.",
    remedy:
      "Check that both test tables replicate in every direction, and that the URLs name databases that replicate to each other. If replication is only slow, increase --settle.",
  },
  SITES_SHARE_SERVER: {
    exitCodes: [3],
    meaning:
      "The URLs of two sites lead to the same server, which would hide any divergence. If this begins during a measurement, the connection is refused and the result is inconclusive.",
    remedy:
      "Give each site the address of its own server, not that of a load balancer or a name that fails over.",
  },
  SITES_UNSUPPORTED: {
    exitCodes: [2],
    meaning: "A URL given with --site names a product whose divergence Outlast cannot measure.",
    remedy:
      "Use one of the schemes that the message lists. Without --site, the product's RTO and RPO can still be measured.",
  },
  SITE_TABLES_MISSING: {
    exitCodes: [3],
    meaning:
      "A database given with --site lacks the test tables. Outlast does not create them, because it does not change your replication.",
    remedy:
      "Create the tables at every site, and replicate them like your own (docs/how-to/active-active.md#create-the-tables).",
  },
  TARGET_UNKNOWN: {
    exitCodes: [2],
    meaning: "The scheme of the URL is not one that Outlast can measure.",
    remedy: "Use one of the schemes that the message lists.",
  },
  VERSION_DIFFERS: {
    exitCodes: [3],
    meaning: "A machine tried to join a measurement that runs an incompatible version of Outlast.",
    remedy: "Install the first machine's version on the joining machine.",
  },
  WRONG_TOKEN: {
    exitCodes: [3],
    meaning: "The first machine of a measurement rejected the token.",
    remedy: "Enter the token that the first machine printed.",
  },
} as const satisfies ErrorEntries;
