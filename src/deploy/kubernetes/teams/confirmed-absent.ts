// Tells the API server's own "not found" from any other 404. Pure.
import * as z from "zod";
import type { KubernetesStatusResponse } from "../api-errors.ts";

const notFound = z.object({ reason: z.literal("NotFound"), details: z.object({ name: z.string() }) });

/** A proxy or a missing CRD gives a 404 too. Only the API server's own answer names the object. */
export const isConfirmedAbsent = ({ status, body }: KubernetesStatusResponse, name: string): boolean =>
  status === 404 && notFound.safeParse(body).data?.details.name === name;
