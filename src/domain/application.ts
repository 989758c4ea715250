// Describes how to write and list ids in a user's HTTP application, as parsed from the application file (src/plan/application.ts).
// The strings still contain their placeholders ({id}, {after} …) and ${VARIABLES}.

/** What JSON can hold. */
export type Json = string | number | boolean | null | readonly Json[] | { readonly [key: string]: Json };

export type RequestBody =
  | { readonly kind: "json"; readonly value: Json }
  | { readonly kind: "form"; readonly fields: Readonly<Record<string, string>> }
  | { readonly kind: "text"; readonly text: string };

export interface ApplicationRequest {
  /** In capital letters. */
  readonly method: string;
  /** Behind the URL's own path; begins with "/". */
  readonly path: string;
  /** Names in small letters. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: RequestBody | null;
}

export interface ApplicationWrite extends ApplicationRequest {
  /** Status codes that say: it is written. */
  readonly acknowledged: readonly number[];
  /** Status codes that say: it certainly is not, and will not be. */
  readonly refused: readonly number[];
  /** Has to be in an answer that acknowledges: "data.createOrder.id". */
  readonly answer: string | null;
}

export interface ApplicationList extends ApplicationRequest {
  /** By their place in JSON, "items.*.reference"; or by a pattern whose first group is the id. */
  readonly ids: string | RegExp;
  /** The JSON path of the next page's URL, or of the value for {after}. "none": the list has a single page. */
  readonly next: string | null;
  /** The first value of {page}. null: 1, or 0 if the response is recognised as Spring Data's. */
  readonly firstPage: number | null;
  /** The JSON path of the list's total row count. null: a well-known field or header. "none": ignore totals. */
  readonly total: string | null;
}

export interface ApplicationRemove extends ApplicationRequest {
  /** Where the list has {key}, the application's own name for each: "items.*.id". */
  readonly key: string | null;
}

export interface Application {
  readonly write: ApplicationWrite;
  readonly list: ApplicationList;
  readonly remove: ApplicationRemove | null;
}
