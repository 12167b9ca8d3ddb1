/** Bodies of the API as JSON Schema. `fleet-api`'s codec writes and reads them; a test holds real answers to these. */
import type { JsonValue } from '@cluster/go-text'

const text = { type: 'string' } as const
const number = { type: 'number' } as const
const flag = { type: 'boolean' } as const
const textMap = { type: 'object', additionalProperties: text } as const
const about = (schema: JsonValue, description: string): JsonValue => ({ ...Object(schema), description })
const listOf = (items: JsonValue): JsonValue => ({ type: 'array', items })
const one = (name: SchemaName): JsonValue => ({ $ref: `#/components/schemas/${name}` })
const targetState: JsonValue = { type: 'string', enum: ['inactive', 'loaded', 'launched'] }
const pageToken = about(text, 'Where the next page begins; absent on the last')

/** Fields that end in `!` are always there. */
const object = (fields: Readonly<Record<string, JsonValue>>): JsonValue => ({
  type: 'object',
  properties: Object.fromEntries(Object.entries(fields).map(([name, schema]) => [name.replace('!', ''), schema])),
  required: Object.keys(fields).flatMap((name) => (name.endsWith('!') ? [name.slice(0, -1)] : [])),
  additionalProperties: false,
})

export type SchemaName =
  | 'AccessRules'
  | 'AccessSwitch'
  | 'Brake'
  | 'Cordon'
  | 'Cordons'
  | 'Engine'
  | 'Error'
  | 'Explanation'
  | 'Health'
  | 'Log'
  | 'Machine'
  | 'MachinePage'
  | 'MetadataChanges'
  | 'NewStoreMember'
  | 'Order'
  | 'OrderGiven'
  | 'Reason'
  | 'Report'
  | 'State'
  | 'StatePage'
  | 'Store'
  | 'Certificates'
  | 'Unit'
  | 'UnitChange'
  | 'UnitOption'
  | 'UnitPage'
  | 'UserChange'
  | 'UserToken'
  | 'WhatIf'
  | 'WhatIfAnswer'

export const schemas: Readonly<Record<SchemaName, JsonValue>> = {
  AccessRules: object({
    'on!': about(flag, 'Off: whoever can reach the API may do everything'),
    'users!': listOf(
      object({
        'name!': text,
        'roles!': listOf(text),
        'token!': about(flag, 'Whether there is one'),
        'password!': about(flag, 'Whether there is one'),
      }),
    ),
  }),
  AccessSwitch: object({ 'on!': flag }),
  Brake: object({
    'held!': about(flag, 'Whether units of lost machines are held back'),
    'released!': about(listOf(text), 'IDs of lost machines that somebody let go'),
    allowed: number,
    lostMachines: listOf(text),
    moved: number,
    placedUnits: number,
    sinceMs: about(number, 'Milliseconds since 1970'),
    text: about(text, 'All of it in words'),
    wouldMove: number,
  }),
  Cordon: object({ drain: about(flag, 'The machine is also to be left') }),
  Cordons: object({ 'cordons!': listOf(object({ 'drain!': flag, 'machineID!': text })) }),
  Engine: object({ machineID: about(text, 'The machine that places units; absent: none does now') }),
  Error: object({ 'error!': object({ 'code!': number, 'message!': text }) }),
  Explanation: object({
    'unit!': text,
    'situation!': about(text, 'In one word: placed, waits, global, inactive, unreadable, …'),
    'summary!': listOf(text),
    'lines!': about(listOf(text), 'All of it in words'),
    machineID: text,
    'machines!': listOf(
      object({ 'fits!': flag, 'machineID!': text, 'rule!': text, 'text!': text, 'verdict!': { type: 'object' } }),
    ),
  }),
  Health: object({ 'status!': text }),
  Log: object({
    'machineID!': text,
    'lines!': listOf(
      object({
        'message!': text,
        pid: number,
        priority: about(number, '0 emergency … 7 debug'),
        program: text,
        'timeMs!': about(number, 'Milliseconds since 1970'),
      }),
    ),
  }),
  Machine: object({
    cordon: about({ type: 'string', enum: ['cordoned', 'draining'] }, 'It gets no further scheduled units'),
    hostname: text,
    'id!': text,
    metadata: textMap,
    primaryIP: text,
  }),
  MachinePage: object({ machines: listOf(one('Machine')), nextPageToken: pageToken }),
  MetadataChanges: listOf(
    object({
      'op!': { type: 'string', enum: ['add', 'remove', 'replace'] },
      'path!': about(text, '/MACHINE/metadata/KEY'),
      value: about(object({ 'value!': text }), 'Plain text is taken, too'),
    }),
  ),
  NewStoreMember: object({ 'peerURL!': about(text, 'Such as https://10.0.0.12:2380') }),
  Order: object({
    'kind!': { type: 'string', enum: ['start', 'stop', 'restart'] },
    machineID: about(text, 'Absent: every machine that has the unit'),
  }),
  OrderGiven: object({ 'id!': about(text, 'Machines name it in their reports once they have taken it') }),
  Reason: object({
    about: about(text, 'Another unit that is missing, or in the way'),
    hint: about(text, 'What to do'),
    'kind!': about(text, 'Never changes its meaning'),
    line: about(text, 'The line of the unit file'),
    log: listOf(text),
    'text!': text,
  }),
  Report: object({
    hasEnded: about(flag, 'It has ended by itself, and does not run again when it moves'),
    invocation: about(text, "systemd's ID of the last run"),
    job: object({ 'kind!': text, 'result!': text }),
    order: about(text, 'The last order that was taken'),
    reason: one('Reason'),
    start: object({
      outcome: about(text, 'With succeeded: up, ended or skipped'),
      reason: one('Reason'),
      'status!': about(text, 'Result of the latest start: pending, succeeded or failed'),
    }),
  }),
  State: object({
    hash: text,
    machineID: text,
    'name!': text,
    report: one('Report'),
    systemdActiveState: text,
    systemdLoadState: text,
    systemdSubState: text,
  }),
  StatePage: object({ nextPageToken: pageToken, states: listOf(one('State')) }),
  Certificates: object({
    'certificates!': listOf(
      object({ 'machineID!': text, 'notAfter!': text, 'overdue!': about(flag, 'It should have been renewed by now') }),
    ),
  }),
  Store: object({
    'mayFail!': about(number, 'So many more members may fail; negative: so many have to come back'),
    'members!': listOf(
      object({
        behind: about(number, 'Changes that it lacks; absent: it does not answer'),
        'id!': text,
        'leads!': flag,
        'name!': about(text, 'Empty: it has not started yet'),
        'peerURLs!': listOf(text),
        problems: about(listOf(text), 'What it says is wrong; absent: nothing'),
        'votes!': about(flag, 'A new member has no vote until it has nearly all data'),
      }),
    ),
  }),
  Unit: object({
    cameFrom: about(text, 'The machine that it was on before'),
    currentState: targetState,
    desiredState: targetState,
    machineID: text,
    'name!': text,
    options: listOf(one('UnitOption')),
  }),
  UnitChange: object({
    desiredState: targetState,
    name: text,
    options: about({ type: 'array', items: one('UnitOption') }, 'The whole content; absent: it stays'),
  }),
  UnitOption: object({ name: text, section: text, value: text }),
  UserChange: object({
    roles: about(listOf(text), 'All roles of the user, such as viewer or operator:web@*'),
    password: about(text, 'A new password of 8 to 256 characters'),
    token: about(flag, 'Make a new token'),
  }),
  UserToken: object({ 'token!': about(text, 'Shown this once') }),
  UnitPage: object({ nextPageToken: pageToken, units: listOf(one('Unit')) }),
  WhatIf: object({
    drain: about({ type: 'array', items: text }, 'IDs of machines'),
    lose: about({ type: 'array', items: text }, 'IDs of machines'),
    remove: about({ type: 'array', items: text }, 'Names of units'),
  }),
  WhatIfAnswer: object({
    'moves!': listOf(object({ from: text, 'to!': text, 'unit!': text })),
    'placed!': about(listOf(text), 'Units that wait now, and would run'),
    'unplaced!': listOf(object({ 'summary!': listOf(text), 'unit!': text })),
  }),
}
