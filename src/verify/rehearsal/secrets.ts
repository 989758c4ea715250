// Masks the secrets of a rehearsal in text that Outlast did not compose: logs, errors and the output of checks. Pure.
import { maskPasswords } from "../../core/text/mask-passwords.ts";
import type { RehearsalSpec } from "./spec.ts";

const SECRET_NAME = /pass|pwd|secret|token|key|credential|auth|salt/i;
/** Masking a shorter value wherever it occurs would garble the text, and give the value away. */
const LENGTH_MIN = 4;

export function secretMasker({ sources, services, checks }: RehearsalSpec): (text: string) => string {
  const probes = [...services.map(({ ready }) => ready), ...checks.map(({ probe }) => probe)];
  const commands = [...services, ...probes].flatMap((each) => ("command" in each ? [each.command] : []));
  const variables = [
    ...commands.flatMap(({ env }) => Object.entries(env)),
    ...sources.map(({ dump }) => ["password", dump.password ?? ""] as const),
  ];
  const secrets = variables
    .filter(([name]) => SECRET_NAME.test(name))
    .flatMap(([, value]) => [value, encodeURIComponent(value.toWellFormed()), ...value.split("\n")])
    .filter((value) => value.length >= LENGTH_MIN)
    .toSorted((a, b) => b.length - a.length);
  const withPasswords = [
    ...commands.map(({ argv }) => argv.join(" ")),
    ...sources.flatMap(({ fetch }) => fetch?.command ?? []),
    ...variables.map(([, value]) => value),
    ...probes.flatMap((probe) => (probe.kind === "http" ? [probe.url] : [])),
  ];
  return (text) =>
    maskPasswords(
      secrets.reduce((rest, secret) => rest.replaceAll(secret, "***"), text),
      withPasswords,
    );
}
