/** The OpenAPI 3.1 document, generated from the table of routes. */
import type { JsonValue } from '@cluster/prelude'
import type { ConversionConfig, JsonSchema } from '@valibot/to-json-schema'
import type { Route } from './route.ts'
import { routes } from './routes.ts'
import { agentUnitReportSchema, errorBody, machine, unit, unitOption, unitState } from './schema.ts'
import type { Schema } from './wire.ts'

/** Entities that several routes use are named, so that generated clients have one type for each. */
const components = {
  Error: errorBody,
  Machine: machine,
  Report: agentUnitReportSchema,
  State: unitState,
  Unit: unit,
  UnitOption: unitOption,
}

const config: ConversionConfig = {
  target: 'draft-2020-12',
  // Describe each schema's input, which is the JSON on the wire. Checks that JSON Schema cannot express are left out.
  typeMode: 'input',
  errorMode: 'ignore',
  overrideRef: ({ referenceId }) => `#/components/schemas/${referenceId}`,
  overrideSchema: ({ valibotSchema, jsonSchema }) =>
    valibotSchema.type === 'object' ? { ...jsonSchema, additionalProperties: false } : undefined,
}

/** Builds the OpenAPI document of the fleet API, for a daemon of this version. */
export async function openApiDocument(version: string): Promise<JsonValue> {
  const { toJsonSchema, toJsonSchemaDefs } = await import('@valibot/to-json-schema')
  const convert = (schema: Schema): JsonSchema => {
    const { $schema: _, $defs: __, ...converted } = toJsonSchema(schema, { ...config, definitions: components })
    return converted
  }
  const paths: Record<string, Record<string, unknown>> = {}
  for (const [name, route] of Object.entries<Route>(routes)) {
    const method = route.method === 'ANY' ? 'get' : route.method.toLowerCase()
    paths[route.path] = { ...paths[route.path], [method]: operationOf(name, route, convert) }
  }
  return {
    openapi: '3.1.0',
    info: { title: 'fleet API', version, description: 'Units of systemd on a cluster of machines.' },
    paths: paths as JsonValue,
    components: { schemas: toJsonSchemaDefs(components, config) as object as JsonValue },
  }
}

function operationOf(operationId: string, route: Route, convert: (schema: Schema) => JsonSchema): object {
  const { path, summary, query, body, reply, isPaged, statuses = {} } = route
  const contentOf = (content: Schema | string): object =>
    typeof content === 'string' ? { [content]: {} } : { 'application/json': { schema: convert(content) } }
  const { properties = {}, required = [] } = query === undefined ? {} : convert(query)
  const string = { type: 'string' }
  const parameters = [
    ...(path.includes('{name}') ? [{ in: 'path', name: 'name', required: true, schema: string }] : []),
    ...(isPaged ? [{ in: 'query', name: 'nextPageToken', description: 'From the previous page', schema: string }] : []),
    ...Object.entries(properties).map(([name, schema]) => ({
      in: 'query',
      name,
      required: required.includes(name),
      schema,
    })),
  ]
  return {
    operationId,
    summary,
    parameters,
    requestBody: route.hasRawBody
      ? { content: contentOf('application/octet-stream') }
      : body && { content: contentOf(body) },
    responses: {
      ...(reply === undefined
        ? route.isWebSocket
          ? {}
          : { 204: { description: 'Done' } }
        : { 200: { description: 'The reply', content: contentOf(reply) } }),
      ...Object.fromEntries(Object.entries(statuses).map(([status, description]) => [status, { description }])),
      default: { description: 'Refused, or failed', content: contentOf(errorBody) },
    },
  }
}
