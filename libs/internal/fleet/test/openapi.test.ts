/** The published description of the API, held to what a cluster answers. */

import {
  machineIdAt,
  parseUnitOptions,
  sleepServiceText,
  startCluster,
  type TestCluster,
} from '@cluster/testing/support/api-cluster'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

type Schema = {
  readonly $ref?: string
  readonly type?: string
  readonly const?: unknown
  readonly oneOf?: readonly Schema[]
  readonly enum?: readonly unknown[]
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly additionalProperties?: Schema | false
}
type Operation = {
  readonly responses: Readonly<
    Record<string, { readonly content?: Readonly<Record<string, { readonly schema?: Schema }>> }>
  >
}

let cluster: TestCluster
let paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
let schemas: Readonly<Record<string, Schema>>
beforeAll(async () => {
  cluster = await startCluster({ size: 2, metadata: [{ disk: 'ssd' }] })
  await cluster.put('a.service', sleepServiceText())
  await cluster.put('waits.service', sleepServiceText('MachineMetadata=no=such'))
  await cluster.ask('PUT', `/fleet/v1/cordons/${machineIdAt(1)}`, { drain: true })
  await cluster.clock.advance(2000)
  const document = JSON.parse((await cluster.ask('GET', '/fleet/v1/openapi.json')).text)
  paths = document.paths
  schemas = document.components.schemas
})
afterAll(() => cluster[Symbol.asyncDispose]())

/** Where a value is not as described. */
function wrongIn(value: unknown, schema: Schema, at = ''): readonly string[] {
  if (schema.$ref !== undefined) return wrongIn(value, schemas[schema.$ref.split('/').at(-1) ?? ''] ?? {}, at)
  if (schema.oneOf !== undefined) {
    return schema.oneOf.some((option) => wrongIn(value, option).length === 0) ? [] : [`${at}: matches no option`]
  }
  if (schema.const !== undefined && schema.const !== value) return [`${at}: ${value}`]
  const isInteger = schema.type === 'integer' && Number.isInteger(value)
  const type = Array.isArray(value) ? 'array' : isInteger ? 'integer' : typeof value
  if (schema.type !== undefined && schema.type !== type) return [`${at}: ${type} in place of ${schema.type}`]
  if (schema.enum !== undefined && !schema.enum.includes(value)) return [`${at}: ${value}`]
  if (Array.isArray(value)) return value.flatMap((item, index) => wrongIn(item, schema.items ?? {}, `${at}[${index}]`))
  if (typeof value !== 'object' || value === null) return []
  const missing = (schema.required ?? []).filter((name) => !Object.hasOwn(value, name))
  return [
    ...missing.map((name) => `${at}.${name} is missing`),
    ...Object.entries(value).flatMap(([name, field]) => {
      const known = schema.properties?.[name] ?? schema.additionalProperties
      return known === false ? [`${at}.${name} is not described`] : wrongIn(field, known ?? {}, `${at}.${name}`)
    }),
  ]
}

type Ask = readonly [method: string, path: string, name?: string | undefined, body?: unknown]

const revisionOf = (seconds: number) => ({
  groups: [
    {
      name: 'web@.service',
      text: `[Service]\nExecStart=/bin/sleep ${seconds}\n`,
      targetState: 'launched',
      replicas: 1,
      source: 'web@.service',
    },
  ],
  sources: [],
})
const emptyBlob = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'

const requests: readonly Ask[] = [
  ['GET', '/health'],
  ['GET', '/metrics'],
  ['GET', '/fleet/v1/discovery'],
  ['GET', '/fleet/v1/openapi.json'],
  ['GET', '/fleet/v1/machines'],
  [
    'PATCH',
    '/fleet/v1/machines',
    undefined,
    [{ op: 'add', path: `/${machineIdAt(0)}/metadata/k`, value: { value: 'v' } }],
  ],
  ['GET', '/fleet/v1/state'],
  ['GET', '/fleet/v1/state/{name}', 'a.service'],
  ['GET', '/fleet/v1/units'],
  ['GET', '/fleet/v1/units/{name}', 'a.service'],
  ['PUT', '/fleet/v1/units/{name}', 'new.service', { options: parseUnitOptions(sleepServiceText()) }],
  ['PUT', '/fleet/v1/units/{name}', 'new.service', { desiredState: 'loaded' }],
  ['PUT', '/fleet/v1/units/{name}/text', 'new.service', { text: sleepServiceText(), desiredState: 'loaded' }],
  ['DELETE', '/fleet/v1/units/{name}', 'new.service'],
  ['GET', '/fleet/v1/units/{name}/why', 'waits.service'],
  ['GET', '/fleet/v1/units/{name}/log', 'a.service'],
  ['PUT', '/fleet/v1/units/{name}/order', 'a.service', { kind: 'restart' }],
  ['GET', '/fleet/v1/logs'],
  ['GET', '/fleet/v1/usage'],
  ['GET', '/fleet/v1/units/{name}/exec', 'a.service'],
  ['GET', '/fleet/v1/events'],
  ['PUT', '/fleet/v1/units/{name}/step-request', 'a.service', { kind: 'restart' }],
  ['PUT', '/fleet/v1/units/{name}/transfer', 'a.service', { kind: 'move' }],
  ['PUT', '/fleet/v1/units/{name}/verification', 'a.service'],
  ['DELETE', '/fleet/v1/units/{name}/transfer', 'a.service'],
  ['GET', '/fleet/v1/data/copies'],
  ['POST', '/fleet/v1/data/removals', '', { machineID: 'abc', copies: [] }],
  ['GET', '/fleet/v1/steps'],
  ['GET', '/fleet/v1/homes'],
  ['GET', '/fleet/v1/names'],
  ['POST', '/fleet/v1/blobs', undefined, { blobs: [emptyBlob] }],
  ['PUT', '/fleet/v1/blobs/{name}', emptyBlob, { base64: '' }],
  ['GET', '/fleet/v1/blobs/{name}', emptyBlob],
  ['PUT', '/fleet/v1/blobs/{name}/content', emptyBlob],
  ['GET', '/fleet/v1/blobs/{name}/content', emptyBlob],
  ['POST', '/fleet/v1/apps/{name}/plan', 'shop', { revision: revisionOf(1) }],
  ['POST', '/fleet/v1/apps/{name}/images', 'shop', { group: 'a.service', client: 'podman', image: 'a', machines: [] }],
  ['PUT', '/fleet/v1/apps/{name}', 'shop', { revision: revisionOf(1), basedOn: 0 }],
  ['PUT', '/fleet/v1/apps/{name}', 'shop', { revision: revisionOf(2), basedOn: 1 }],
  ['POST', '/fleet/v1/apps/{name}/rollback', 'shop', { to: 1 }],
  ['POST', '/fleet/v1/apps/{name}/promotion', 'shop'],
  ['PUT', '/fleet/v1/apps/{name}/scale', 'shop', { group: 'web@.service', count: 2 }],
  ['GET', '/fleet/v1/apps'],
  ['GET', '/fleet/v1/apps/{name}', 'shop'],
  ['GET', '/fleet/v1/apps/{name}/history', 'shop'],
  ['DELETE', '/fleet/v1/apps/{name}', 'shop'],
  ['POST', '/fleet/v1/secrets/key'],
  ['PUT', '/fleet/v1/secrets/key', undefined, { key: 'none' }],
  ['POST', '/fleet/v1/secrets/key/rotation'],
  ['PUT', '/fleet/v1/apps/{name}/secrets', 'blog', { name: 'pw', base64: 'eA==' }],
  ['POST', '/fleet/v1/apps/{name}/secrets', 'blog', { secrets: [{ name: 'pw', base64: 'eA==' }] }],
  ['GET', '/fleet/v1/secrets'],
  ['GET', '/fleet/v1/secrets/grants'],
  ['DELETE', '/fleet/v1/apps/{name}/secrets', 'blog'],
  ['POST', '/fleet/v1/rebalance/plan', undefined, { maxMoves: 5 }],
  ['POST', '/fleet/v1/rebalance', undefined, { moves: [] }],
  ['DELETE', '/fleet/v1/rebalance'],
  ['POST', '/fleet/v1/reboots', undefined, { machineIDs: [machineIdAt(1)] }],
  ['PUT', '/fleet/v1/reboots/{name}', machineIdAt(1), {}],
  ['GET', '/fleet/v1/reboots'],
  ['DELETE', '/fleet/v1/reboots/{name}', machineIdAt(1)],
  ['GET', '/fleet/v1/inventory'],
  ['DELETE', '/fleet/v1/inventory/{name}', machineIdAt(7)],
  ['GET', '/fleet/v1/cordons'],
  ['PUT', '/fleet/v1/cordons/{name}', machineIdAt(0), { drain: false }],
  ['DELETE', '/fleet/v1/cordons/{name}', machineIdAt(0)],
  ['GET', '/fleet/v1/brake'],
  ['DELETE', '/fleet/v1/brake'],
  ['GET', '/fleet/v1/engine'],
  ['GET', '/fleet/v1/scheduling'],
  ['GET', '/fleet/v1/anomalies'],
  ['GET', '/fleet/v1/certificates'],
  ['DELETE', '/fleet/v1/certificates/{name}', machineIdAt(7)],
  ['GET', '/fleet/v1/authority'],
  ['POST', '/fleet/v1/authority/renewal'],
  ['POST', '/fleet/v1/authority/rotation'],
  ['GET', '/fleet/v1/tokens'],
  ['POST', '/fleet/v1/tokens', undefined, { minutes: 5, uses: 1 }],
  ['DELETE', '/fleet/v1/tokens/{name}', '0'.repeat(8)],
  ['GET', '/fleet/v1/backup'],
  ['POST', '/fleet/v1/backup'],
  ['GET', '/fleet/v1/backup/key'],
  ['POST', '/fleet/v1/backup/key'],
  ['GET', '/fleet/v1/store'],
  ['DELETE', '/fleet/v1/store/{name}', 'c3'],
  ['PUT', '/fleet/v1/access/{name}', 'ann', { roles: ['viewer'], token: true }],
  ['PUT', '/fleet/v1/access/{name}', 'ann', { roles: ['viewer'] }],
  ['PUT', '/fleet/v1/access', undefined, { on: true }],
  ['GET', '/fleet/v1/access'],
  ['GET', '/fleet/v1/cluster-info'],
  ['GET', '/fleet/v1/whoami'],
  ['POST', '/fleet/v1/access/{name}/login-code', 'ann', { minutes: 5 }],
  ['GET', '/fleet/v1/credentials'],
  ['DELETE', '/fleet/v1/credentials/{name}', '0'.repeat(12)],
  ['PUT', '/fleet/v1/sessions', undefined, { code: 'unknown', token: '0'.repeat(43) }],
  ['DELETE', '/fleet/v1/sessions/{name}', '0'.repeat(64)],
  ['DELETE', '/fleet/v1/access/{name}', 'ann'],
  ['POST', '/fleet/v1/what-if', undefined, { lose: [machineIdAt(0)] }],
]

it('no GET of the API changes the registry', async () => {
  const before = await cluster.store.range('/_coreos.com/fleet')
  for (const [method, path, name = ''] of requests) {
    if (method === 'GET') await cluster.ask(method, path.replace('{name}', name))
  }
  expect(await cluster.store.range('/_coreos.com/fleet')).toEqual(before)
})

describe('the OpenAPI document', () => {
  it.each(requests.map((ask) => [`${ask[0]} ${ask[1]}`, ask] as const))(
    'describes the answer to %s',
    async (_, ask) => {
      const [method, path, name = '', body] = ask
      const { status, text } = await cluster.ask(method, path.replace('{name}', name), body)
      const { responses } = paths[path]?.[method.toLowerCase()] ?? { responses: {} }
      const described = responses[status] ?? (status >= 400 ? responses['default'] : undefined)
      expect(described, `${status} is described`).toBeDefined()
      const schema = described?.content?.['application/json']?.schema
      if (schema !== undefined) expect(wrongIn(JSON.parse(text), schema)).toEqual([])
    },
  )

  it('has the wire names and the descriptions of the schemas', () => {
    expect(schemas['Unit']).toMatchObject({
      required: ['name'],
      additionalProperties: false,
      properties: {
        desiredState: { type: 'string', description: 'inactive, loaded or launched' },
        options: { items: { $ref: '#/components/schemas/UnitOption' } },
      },
    })
  })

  it('has no route that is not asked for here, but the endless one', () => {
    const asked = new Set(requests.map(([method, path]) => `${method} ${path}`))
    const described = Object.entries(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
    )
    expect(described.filter((route) => !asked.has(route))).toEqual(['GET /fleet/v1/watch'])
  })
})
