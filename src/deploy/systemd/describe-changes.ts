// Describes each pending change in one line for the user. Pure.
import type { InstallChange } from "./changes.ts";
import type { UninstallStep } from "./removals.ts";

const describeMode = (mode: number): string => (mode === 0o700 ? "owner only" : "world-readable");

export function describeInstallChange(change: InstallChange): string {
  switch (change.action) {
    case "account":
      return `create the system user ${change.name}`;
    case "folder": {
      const { path, mode, owner } = change.directory;
      return `${change.isNew ? "create" : "set the permissions of"} ${path} (${owner ?? "root"}; ${describeMode(mode)})`;
    }
    case "hand over":
      return `change the owner of ${change.directory.path} and its contents to ${change.directory.owner ?? "root"}`;
    case "file":
      return `${change.isNew ? "write" : "update"} ${change.file.path}`;
    case "enable":
      return `enable ${change.service} at boot`;
    case "start":
      return `start ${change.service}`;
    default:
      return change satisfies never;
  }
}

export function describeUninstallStep(removal: UninstallStep): string {
  switch (removal.action) {
    case "stop":
      return `stop and disable ${removal.service}`;
    case "unmount":
      return `unmount the volume in ${removal.path}, if it is still mounted`;
    case "fence":
      return "remove the fencing rules and routes, if there are any";
    case "tunnel":
      return "remove the tunnel's interface and rules";
    case "file":
      return `remove ${removal.path}`;
    case "tree":
      return `remove ${removal.path}${removal.isKeptWithSpool ? ", unless the backup scheduler leaves unarchived WAL or binlog" : ""}`;
    case "token":
      return `rename ${removal.path} to join-token.until-TIME`;
    case "leave":
      return "remove this site from the cluster membership";
    case "data":
      return `remove ${removal.path} and ALL DATA in it`;
    case "folder":
      return `remove ${removal.path}, if it is empty`;
    case "account":
      return `remove the system user ${removal.name}, if it owns no files`;
    default:
      return removal satisfies never;
  }
}
