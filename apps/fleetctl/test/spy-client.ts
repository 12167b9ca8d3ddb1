/** A wrapper of the real API client that records requests, and lets a test inject faults and answers. */

import { FleetApiError, type FleetClient } from '@cluster/fleet-api'
import { createHandle, type Handle } from '@cluster/prelude'

type Methods = Omit<FleetClient, 'endpoint' | 'transport' | 'watch' | 'streamLogs' | 'backup'>

export type ClientSpy = {
  readonly client: FleetClient & Handle
  /** Every request so far, such as `PUT a.service options launched`. */
  readonly requests: string[]
  /** Called before each request. If it returns an error, the request fails with it. */
  failWith: ((request: string) => Error | undefined) | undefined
  /** Methods that answer in place of the real client's. */
  overrides: { -readonly [Name in keyof Methods]?: Methods[Name] }
  /** Imitates a fleetd that does not merge logs. */
  lacksLogStream?: boolean
}

/** How `requests` names a call. Methods that are not listed appear under their own name. */
const labels: { readonly [Name in keyof Methods]?: (...args: Parameters<Methods[Name]>) => string } = {
  listUnits: () => 'LIST units',
  listMachines: () => 'LIST machines',
  listKnownMachines: () => 'LIST machines',
  listStates: (query) => `STATES ${query?.unit ?? 'all'}`,
  getUnit: (name) => `GET ${name}`,
  putUnit: (name, { options, targetState }) => `PUT ${name} ${options ? 'options' : '-'} ${targetState ?? '-'}`,
  setTargetState: (name, targetState) => `PUT ${name} - ${targetState}`,
  deleteUnit: (name) => `DELETE ${name}`,
  order: (name, { kind, machineId = '' }) => `ORDER ${name} ${kind} ${machineId}`.trim(),
  readLog: (name, query) => `LOG ${name}${query?.follow ? ' follow' : ''}`,
  cordon: ({ machineId, drain }) => `CORDON ${machineId} ${drain}`,
  uncordon: (machineId) => `UNCORDON ${machineId}`,
  releaseBrake: () => 'DELETE brake',
  removeStoreMember: (id, query) => `REMOVE ${id}${query?.isForced ? ' by force' : ''}`,
}

export function spyOnClient(real: FleetClient): ClientSpy {
  const { endpoint: _, transport: __, watch: ___, backup: ____, streamLogs, ...methods } = real
  const wrap =
    (name: keyof Methods) =>
    async (...args: unknown[]): Promise<unknown> => {
      const isDryRun = args.some((arg) => Object(arg).isDryRun === true)
      const request: string = isDryRun
        ? `PREVIEW ${name}`
        : Reflect.apply(labels[name] ?? (() => name), undefined, args)
      spy.requests.push(request)
      if (args.some((arg) => arg instanceof AbortSignal && arg.aborted)) {
        throw new FleetApiError('fleet-api/aborted', 'given up')
      }
      const failure = spy.failWith?.(request)
      if (failure !== undefined) throw failure
      const method = spy.overrides[name] ?? real[name]
      const answer: unknown = await Reflect.apply(method, undefined, args)
      // The cluster first does all that takes no time, so that no test depends on a race between promises.
      if (/^(PUT|DELETE|ORDER|(UN)?CORDON) /.test(request)) await new Promise(setImmediate)
      return answer
    }
  const spy: ClientSpy = {
    client: {
      ...real,
      ...Object.fromEntries(Object.keys(methods).map((name) => [name, wrap(name as keyof Methods)])),
      streamLogs: (...args) => (spy.lacksLogStream ? unsupported() : streamLogs(...args)),
      ...createHandle(async () => undefined),
    },
    requests: [],
    failWith: undefined,
    overrides: {},
  }
  return spy
}

function unsupported(): never {
  throw new FleetApiError('fleet-api/unsupported', 'this daemon does not have the route')
}

/** The client's error for a request that the daemon has refused. */
export const refusal = (status: number, message: string): FleetApiError =>
  new FleetApiError('fleet-api/refused', `HTTP ${status}: ${message}`, { answer: { status, message, body: '' } })
