/**
 * `fleetctl adopt`: the cluster takes over services that run on this computer, without a restart. Of a unit that it has
 * already, the differences between the cluster and this computer are shown.
 */
import { isTemplate } from '@cluster/advice'
import { exitCodes, isInterruption } from '@cluster/cli'
import { checkUnit, problemText, readAtMostOne, renderOptions, type UnitOption } from '@cluster/unit-file'
import { findUnits } from '../arguments/lookup.ts'
import { unitArguments } from '../arguments/names.ts'
import type { FleetContext, RunCommand } from '../context.ts'
import type { OwnUnit } from '../machines/own-units.ts'
import { printFailure } from '../print/failure.ts'
import { waitForUnits } from '../wait/wait.ts'

/** Whoever stops one of these loses the cluster. */
const neededByFleet = /^(fleetd|flanneld|kvd|etcd|cloudinit)(@.*)?\.service$/

type Candidate = { readonly own: OwnUnit; readonly options: readonly UnitOption[] }

export const run: RunCommand = async (context, { args, flags }) => {
  const { io, fleet, host, ask, signal } = context
  const isAll = flags.boolean('all')
  if (isAll === args.length > 0) {
    io.stderr.write('Name units of this computer, or use --all\nExample: fleetctl adopt web.service\n')
    return exitCodes.usage
  }
  try {
    const machineId = await host.machineId()
    const here = (await fleet.listMachines(signal)).find(({ id }) => id === machineId)
    if (here === undefined) {
      io.stderr.write('This computer is not a machine of the cluster\nStart fleetd here first.\n')
      return exitCodes.failed
    }
    const found = await host.readOwnUnits(unitArguments(args).map(({ name }) => name))
    const inCluster = await findUnits(
      fleet,
      found.map(({ name }) => name),
      signal,
    )
    let exitCode: number = exitCodes.done
    const candidates: Candidate[] = []
    for (const own of found) {
      const known = inCluster.get(own.name)
      if (known !== undefined) {
        if (!isAll && printDrift(context, own, known.options)) exitCode = exitCodes.failed
        continue
      }
      const checked = candidateOf(own, here.id)
      if (typeof checked !== 'string') candidates.push(checked)
      else if (!isAll) {
        io.stderr.write(`${own.name} cannot be taken over: ${checked}\n`)
        exitCode = exitCodes.failed
      }
    }
    if (candidates.length === 0) {
      if (isAll)
        io.stderr.write('No service here runs from a file in /etc/systemd/system that the cluster does not have\n')
      return exitCode
    }
    for (const { own } of candidates) {
      io.stdout.write(`${own.name} runs here${asProcess(own)}, from ${own.files.map(({ path }) => path).join(' ')}\n`)
    }
    io.stdout.write(
      'The cluster takes them over as they run, and keeps them on this machine. Their files move to /var/lib/fleet/adopted.\n',
    )
    if (!flags.boolean('yes') && !/^y(es)?$/i.test((await ask('Take them over? [y/N] ')).trim())) {
      io.stderr.write('Nothing done\n')
      return exitCodes.failed
    }
    for (const candidate of candidates) await adopt(context, candidate, flags.text('units-directory'))
    return exitCode
  } catch (error) {
    if (isInterruption(error)) throw error
    return printFailure(context, 'Not taken over: ', error)
  }
}

/** A service that has done its work and counts as active has no process. */
const asProcess = ({ mainPid }: OwnUnit): string => (mainPid === 0 ? '' : ` as process ${mainPid}`)

/** What the cluster is to have of the unit, or why it cannot have it. */
function candidateOf(own: OwnUnit, machineId: string): Candidate | string {
  const { name, files, activeState } = own
  const [file] = files
  if (file === undefined) return 'systemd has no such unit'
  if (neededByFleet.test(name)) return 'the cluster itself needs it'
  if (activeState !== 'active') return `it does not run; to hand it to the cluster: fleetctl start ${file.path}`
  if (isTemplate(name) || !file.path.endsWith(`/${name}`)) return `its file is ${file.path}, which other units share`
  if (!files.every(({ path }) => path.startsWith('/etc/systemd/system/'))) {
    return `${files.find(({ path }) => !path.startsWith('/etc/systemd/system/'))?.path} belongs to a package, or to another program`
  }
  const checked = checkUnit(name, [...files, { path: 'adopt', text: `[X-Fleet]\nMachineID=${machineId}\n` }])
  if (checked.ok && readAtMostOne(name, checked.value.options) !== undefined) {
    return 'AtMostOne=true needs a restart; take it over without that line, then add it with fleetctl start --replace'
  }
  return checked.ok ? { own, options: checked.value.options } : problemText(checked.error)
}

async function adopt(context: FleetContext, { own, options }: Candidate, directory: string): Promise<void> {
  const { io, fleet, host, signal } = context
  const { name } = own
  // The machine's own file keeps fleetd from touching the unit until it is in place.
  await fleet.putUnit(name, { options, targetState: 'launched' }, signal)
  try {
    await host.takeOver(own, renderOptions(options), directory)
  } catch (error) {
    await fleet.deleteUnit(name)
    throw error
  }
  const taken = await waitForUnits(context, {
    names: [name],
    forWhat: 'to be taken over',
    judge: (_, { unit }) => (unit?.currentState === 'launched' ? true : undefined),
    timeoutMs: 90_000,
  })
  io.stdout.write(`Unit ${name} belongs to the cluster, and still runs${asProcess(own)}\n`)
  if (taken.get(name) === undefined) {
    io.stderr.write(`fleetd has not reported it yet; see "fleetctl status ${name}"\n`)
  }
}

/** Prints how a unit here differs from the cluster's; gives whether it does. */
function printDrift({ io }: FleetContext, { name, files }: OwnUnit, options: readonly UnitOption[]): boolean {
  const checked = checkUnit(name, files)
  const [here, there] = [checked.ok ? linesOf(checked.value.options) : [], linesOf(options)]
  const differences = [
    ...here.filter((line) => !there.includes(line)).map((line) => `  only here: ${line}`),
    ...there.filter((line) => !here.includes(line)).map((line) => `  only in the cluster: ${line}`),
  ]
  if (differences.length === 0) {
    io.stdout.write(`${name} is in the cluster, and the same here\n`)
    return false
  }
  const places = files.map(({ path }) => path).join(' ')
  io.stdout.write([`${name} differs here, by ${places}:`, ...differences].map((line) => `${line}\n`).join(''))
  return true
}

const linesOf = (options: readonly UnitOption[]): readonly string[] =>
  options.map(({ section, name, value }) => `[${section}] ${name}=${value}`)
