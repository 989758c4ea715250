// Reads an option that selects some of a benchmark's parts.

/** Returns all of them if the option is absent, and always keeps their order. */
export function chosen<Option extends string, Name extends string>(
  values: Readonly<Partial<Record<NoInfer<Option>, string>>>,
  option: Option,
  all: readonly Name[],
): Name[] {
  const names = values[option]?.split(",") ?? all;
  const unknown = names.find((name) => !all.includes(name as Name));
  if (unknown !== undefined) throw new RangeError(`--${option} has "${unknown}": use ${all.join(", ")}`);
  return all.filter((name) => names.includes(name));
}
