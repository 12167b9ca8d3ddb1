/** Prints the logs that fleetd has merged. */
import { exitCodes } from '@cluster/cli'
import type { LogStreamQuery } from '@cluster/fleet-api'
import { findLogHost, type JournalFormat, machineLabel, readKnownMachines } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { printStderr } from '../print/messages.ts'

type Layout = {
  readonly render: JournalFormat
  /** Start each line with the unit's name. */
  readonly isPrefixed: boolean
}

/** Returns the exit code: failure if lines are missing of a machine that the units have not left. @throws FleetApiError */
export async function printMergedLog(context: FleetContext, query: LogStreamQuery, { render, isPrefixed }: Layout) {
  const { io, fleet, signal } = context
  let machines = await readKnownMachines(context)
  const hosts = new Map<string, ReturnType<typeof findLogHost>>()
  const learnHost = async (id: string) => {
    if (!machines.has(id)) machines = await readKnownMachines(context).catch(() => machines)
    const host = findLogHost(id, [...machines.values()])
    hosts.set(id, host)
    return host
  }
  let [hasGap, isConnected] = [false, true]
  for await (const event of fleet.streamLogs(query, signal)) {
    if (event.kind === 'lines') {
      let text = ''
      for (const line of event.lines) {
        const host = hosts.get(line.machineId) ?? (await learnHost(line.machineId))
        text += `${isPrefixed ? `${line.unit} | ` : ''}${render(line, host)}\n`
      }
      io.stdout.write(text)
      await io.stdout.drained?.()
    } else if (event.kind === 'gap') {
      hasGap ||= event.isFormer !== true
      printStderr(context, `Lines of ${machineLabel(event.machineId, machines)} are missing: ${event.message}`)
    } else if (event.kind === 'destroyed') printStderr(context, `${query.unit}: destroyed`)
    else if (event.kind === 'disconnected' && isConnected)
      printStderr(context, `${event.error.message}; connecting again`)
    isConnected = event.kind !== 'disconnected'
  }
  signal.throwIfAborted()
  return hasGap && query.follow !== true ? exitCodes.failed : exitCodes.done
}
