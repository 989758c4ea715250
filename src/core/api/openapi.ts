// Routes table → OpenAPI 3.1 document. Pure: the same table gives the same document.
import * as z from "zod";
import { ledgerErrorSchema, type ApiRoute } from "./ledger.ts";

type Json = Record<string, unknown>;

function jsonSchema(schema: z.ZodType, io: "input" | "output"): Json {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io }) as Json;
  return rest;
}

function parameters(schema: z.ZodObject | undefined, location: "path" | "query"): Json[] {
  if (schema === undefined) return [];
  const object = jsonSchema(schema, "input");
  const required = new Set((object["required"] as string[] | undefined) ?? []);
  return Object.entries((object["properties"] as Json | undefined) ?? {}).map(([name, property]) => ({
    name,
    in: location,
    required: location === "path" || required.has(name),
    schema: property,
  }));
}

function operation(name: string, route: ApiRoute): Json {
  const content = (schema: Json) => ({ content: { "application/json": { schema } } });
  const allParameters = [...parameters(route.params, "path"), ...parameters(route.query, "query")];
  const responses: Json = {};
  for (const [status, schema] of Object.entries(route.responses))
    responses[status] = {
      description: Number(status) < 400 ? "success" : "failure",
      ...content(jsonSchema(schema, "output")),
    };
  responses["default"] = {
    description: "4xx and 503: the request had no effect; 504: the outcome is unknown",
    ...content({ $ref: "#/components/schemas/Error" }),
  };
  return {
    operationId: name,
    summary: route.summary,
    ...(allParameters.length === 0 ? {} : { parameters: allParameters }),
    ...(route.body === undefined
      ? {}
      : { requestBody: { required: true, ...content(jsonSchema(route.body, "input")) } }),
    responses,
  };
}

export function buildOpenApiDocument(
  title: string,
  version: string,
  routes: Readonly<Record<string, ApiRoute>>,
): Json {
  const paths: Record<string, Json> = {};
  for (const [name, route] of Object.entries(routes)) {
    const path = route.path.replaceAll(/:([A-Za-z]+)/g, "{$1}");
    (paths[path] ??= {})[route.method.toLowerCase()] = operation(name, route);
  }
  return {
    openapi: "3.1.0",
    info: { title, version },
    paths,
    components: { schemas: { Error: jsonSchema(ledgerErrorSchema, "output") } },
  };
}
