// Defines the --profiles option of the commands that generate load.
import { Option } from "commander";
import {
  profileLabel,
  STORED_VIRTUAL_IP_PROFILE,
  VIRTUAL_IP_PROFILE,
} from "../../core/results/profile-label.ts";
import { CLIENT_PROFILE_NAMES, type ClientProfileName } from "../../verify/load/profiles.ts";
import { listOf } from "./parsers.ts";

const LABELS = CLIENT_PROFILE_NAMES.map(profileLabel);
const parseLabels = listOf("profile", LABELS);

const parseProfiles = (text: string): ClientProfileName[] =>
  parseLabels(text).map((label) =>
    label === VIRTUAL_IP_PROFILE ? STORED_VIRTUAL_IP_PROFILE : (label as ClientProfileName),
  );

export const profilesOption = (defaults: readonly ClientProfileName[]): Option =>
  new Option("--profiles <list>", `client profiles, separated by commas: ${LABELS.join(", ")}`)
    .argParser(parseProfiles)
    .default(defaults, defaults.map(profileLabel).join(","));
