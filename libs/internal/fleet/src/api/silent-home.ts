/**
 * A machine whose fleetd is silent may still run its units. So a request that would start their data on another machine
 * first tries that machine's address. See docs/decisions/043-backups.md.
 */
import { err, ipAddressScope, ok, type Result } from '@cluster/prelude'
import { declaredPorts, type HomeAnswer, nameOfUnit } from '@cluster/rollout'
import { describeUnit } from '@cluster/unit-file/internal'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { ApiContext } from './context.ts'
import { type ErrorReply, refusalReply } from './reply.ts'

/** A unit without a TCP port cannot answer, but its machine can: these are the ports that a firewall most likely lets through. */
const machinePorts = [22, 2380]
const unitPortsMax = 16
/** Long enough for a lost SYN to be sent again. */
const timeoutMs = 2500

type Leaving = {
  /** The unit that the request names, and with it all that would start elsewhere. */
  readonly unit: string
  readonly units: readonly string[]
  readonly home: string | undefined
  readonly isForced: boolean | undefined
}

/**
 * What the home of some units has answered; `undefined` if it is up, and so stops them itself. Fails with a refusal if the
 * home has answered at all and the request is not forced: a machine that resets a connection is on, and may restart a unit.
 */
export async function trySilentHome(
  { registry, probePort }: ApiContext,
  view: ClusterView,
  { unit, units, home, isForced }: Leaving,
  signal: AbortSignal,
): Promise<Result<HomeAnswer | undefined, ErrorReply>> {
  if (home === undefined || view.machines.has(home)) return ok(undefined)
  const address = lastAddressOf(view, home, units)
  if (address === undefined || probePort === undefined) return ok('none')
  const names = await registry.names.readAll(signal)
  const automatic = (name: string) =>
    (names.get(nameOfUnit(name))?.instances ?? []).flatMap((each) => (each.unit === name ? each.ports : []))
  const unitPorts = units.flatMap((name) => {
    const { options = [] } = view.units.get(name) ?? {}
    const published = describeUnit({ name, options }).publishedPorts.flatMap(
      (text) => /(\d+)\/tcp$/.exec(text)?.[1] ?? [],
    )
    const declared = [...declaredPorts(name, options), ...automatic(name)]
    return [
      ...declared.flatMap(({ port, protocol }) => (protocol === 'tcp' && port !== 'auto' ? port : [])),
      ...published.map(Number),
    ]
  })
  const own = [...new Set(unitPorts)].slice(0, unitPortsMax)
  const ports = [...new Set([...own, ...machinePorts])]
  const answers = await Promise.all(ports.map((port) => probePort({ address, port, timeoutMs })))
  if (answers.every((answer) => answer === 'none')) return ok('none')
  const port = own.find((_, at) => answers[at] === 'accepted')
  if (isForced) return ok(port === undefined ? 'machine' : 'unit')
  return err(refusalReply({ kind: 'home-answers', unit, machine: home, address, port }))
}

/**
 * The address that names had for the machine: that of its certificate or its label, and never an agent's word for it.
 * `undefined` if an answer from there would be that of another machine.
 */
function lastAddressOf({ machines, records }: ClusterView, home: string, units: readonly string[]): string | undefined {
  const removed = units.map((unit) => records.unitData.get(unit)?.removedHome).find((each) => each?.home === home)
  const address = records.machineRecord.get(home)?.publicIp ?? removed?.address ?? ''
  const isTaken = [...machines.values()].some(({ publicIp }) => publicIp === address)
  return ipAddressScope(address) === 'network' && !isTaken ? address : undefined
}
