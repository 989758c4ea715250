// Keeps Fastify from loading its JSON Schema compilers at start-up. Outlast's routes validate with zod, and have no such schemas.

function unavailable(): never {
  throw new RangeError("this server has no JSON Schema compilers");
}

export const WITHOUT_JSON_SCHEMA = {
  schemaController: { compilersFactory: { buildValidator: unavailable, buildSerializer: unavailable } },
} as const;
