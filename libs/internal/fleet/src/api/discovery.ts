/** The Google API discovery document of fleet 1.0, from which clients are generated. */
import { renderGoJson } from '@cluster/go-text'
import type { JsonValue } from '@cluster/prelude'
import type { RouteHandler } from './context.ts'
import { errorReply } from './reply.ts'

const text: JsonValue = { type: 'string' }
const state: JsonValue = { type: 'string', enum: ['inactive', 'loaded', 'launched'] }
const listOf = (name: string): JsonValue => ({ type: 'array', items: { $ref: name } })
const entity = (id: string, properties: JsonValue): JsonValue => ({ id, type: 'object', properties })
const queryParameter: JsonValue = { type: 'string', location: 'query' }
const unitName: JsonValue = { type: 'string', location: 'path', required: true }

const method = (id: string, description: string, httpMethod: string, path: string, rest: object): JsonValue => ({
  id: `fleet.${id}`,
  description,
  httpMethod,
  path,
  ...rest,
})

const list = (name: string, path: string, filters: object = {}): JsonValue =>
  method(`${name}.List`, `Retrieve a page of ${name} objects.`, 'GET', path, {
    parameters: { nextPageToken: queryParameter, ...filters },
    response: { $ref: `${name}Page` },
  })
const single = { parameters: { unitName }, parameterOrder: ['unitName'] }

/** It describes only the original API; our extensions are in the OpenAPI document. */
const discoveryDocument: JsonValue = {
  kind: 'discovery#restDescription',
  discoveryVersion: 'v1',
  id: 'fleet:v1',
  name: 'schema',
  version: 'v1',
  title: 'fleet API',
  description: '',
  documentationLink: 'http://github.com/coreos/fleet',
  protocol: 'rest',
  icons: { x16: '', x32: '' },
  labels: [],
  baseUrl: '$ENDPOINT/fleet/v1/',
  basePath: '/fleet/v1/',
  rootUrl: '$ENDPOINT/',
  servicePath: 'fleet/v1/',
  batchPath: 'batch',
  parameters: {},
  auth: {},
  schemas: {
    Machine: entity('Machine', {
      id: text,
      primaryIP: text,
      metadata: { type: 'object', properties: {}, additionalProperties: text },
    }),
    MachinePage: entity('MachinePage', { machines: listOf('Machine'), nextPageToken: text }),
    UnitOption: entity('UnitOption', { section: text, name: text, value: text }),
    Unit: entity('Unit', {
      name: text,
      options: listOf('UnitOption'),
      desiredState: state,
      currentState: state,
      machineID: { type: 'string', required: true },
    }),
    UnitPage: entity('UnitPage', { units: listOf('Unit'), nextPageToken: text }),
    UnitState: entity('UnitState', {
      name: text,
      hash: text,
      machineID: text,
      systemdLoadState: text,
      systemdActiveState: text,
      systemdSubState: text,
    }),
    UnitStatePage: entity('UnitStatePage', { states: listOf('UnitState'), nextPageToken: text }),
  },
  resources: {
    Machines: { methods: { List: list('Machine', 'machines') } },
    Units: {
      methods: {
        List: list('Unit', 'units'),
        Get: method('Unit.Get', 'Retrieve a single Unit object.', 'GET', 'units/{unitName}', {
          ...single,
          response: { $ref: 'Unit' },
        }),
        Delete: method('Unit.Delete', 'Delete the referenced Unit object.', 'DELETE', 'units/{unitName}', single),
        Set: method('Unit.Set', 'Create or update a Unit.', 'PUT', 'units/{unitName}', {
          ...single,
          request: { $ref: 'Unit' },
        }),
      },
    },
    UnitState: {
      methods: {
        Get: method('UnitState.Get', 'Retrieve a page of a single UnitState object.', 'GET', 'state/{unitName}', {
          ...single,
          response: { $ref: 'UnitState' },
        }),
        List: list('UnitState', 'state', { unitName: queryParameter, machineID: queryParameter }),
      },
    },
  },
}

/** Like the original, it refuses other methods with 400, and sends the document without a `Content-Length`. */
export const getDiscoveryDocument: RouteHandler<'discovery'> = (_, { request }) => {
  if (request.method !== 'GET') return errorReply(400, 'only HTTP GET supported against this resource')
  return (async function* () {
    yield renderGoJson(discoveryDocument)
  })()
}
