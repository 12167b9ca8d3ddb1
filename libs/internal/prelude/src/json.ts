/** Any JSON value. A member that is `undefined` counts as absent. */
export type JsonValue = string | number | boolean | null | readonly JsonValue[] | JsonObject

/** A JSON object. */
export type JsonObject = { readonly [name: string]: JsonValue | undefined }
