/**
 * `fleetctl adopt`: the cluster takes over services that run on this computer, without a restart. Of a unit that it has
 * already, the differences between the cluster and this computer are shown.
 */

import { exitCodes, isInterruption } from '@cluster/cli'
import { isTemplate } from '@cluster/fleet-ops'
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
    if (found.length === 0 && !isAll) {
      io.stderr.write(`No unit of this computer has a name like ${args.join(' or ')}\n`)
      return exitCodes.failed
    }
    const inCluster = await findUnits(
      fleet,
      [...new Set(found.flatMap(({ name, neededBy }) => [name, ...neededBy]))],
      signal,
    )
    let exitCode: number = exitCodes.done
    for (const own of found) {
      const known = inCluster.get(own.name)
      if (known === undefined) continue
      const drift = driftOf(own, known.options)
      if (drift !== undefined) exitCode = exitCodes.failed
      if (drift !== undefined || !isAll)
        io.stdout.write(`${own.name} ${drift ?? 'is in the cluster, and the same here'}\n`)
    }
    const candidates: Candidate[] = []
    for (const [own, checked] of verdictsOn(found, inCluster, here.id)) {
      if (typeof checked !== 'string') candidates.push(checked)
      else if (!isAll) {
        io.stderr.write(`${own.name} cannot be taken over: ${checked}\n`)
        exitCode = exitCodes.failed
      } else if (own.files[0]?.path.startsWith('/etc/')) io.stderr.write(`${own.name} is left out: ${checked}\n`)
    }
    if (candidates.length === 0) {
      if (isAll)
        io.stderr.write('Nothing to take over: --all takes running services whose files are in /etc/systemd/system\n')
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

/**
 * For each unit that the cluster does not have, what `candidateOf` says. A unit stays if one that stays needs it: that one
 * starts at boot, when the units of the cluster are not there yet.
 */
function verdictsOn(
  found: readonly OwnUnit[],
  inCluster: ReadonlyMap<string, unknown>,
  machineId: string,
): ReadonlyMap<OwnUnit, Candidate | string> {
  const verdicts = new Map(
    found.filter(({ name }) => !inCluster.has(name)).map((own) => [own, candidateOf(own, machineId)]),
  )
  for (;;) {
    const going = [...verdicts].flatMap(([own, verdict]) => (typeof verdict === 'string' ? [] : [own]))
    const stays = (name: string): boolean => !inCluster.has(name) && !going.some((own) => own.name === name)
    const needed = going.find(({ neededBy }) => neededBy.some(stays))
    if (needed === undefined) return verdicts
    const other = needed.neededBy.find(stays)
    verdicts.set(needed, `${other} needs it at boot, before fleetd runs; name both to take them over together`)
  }
}

/** What the cluster is to have of the unit, or why it cannot have it. */
function candidateOf(own: OwnUnit, machineId: string): Candidate | string {
  const { name, files, activeState } = own
  const [file] = files
  if (file === undefined) return activeState === 'active' ? 'its file is gone' : 'systemd has no such unit'
  if (neededByFleet.test(name)) return 'the cluster itself needs it'
  if (activeState !== 'active') return `it does not run; to hand it to the cluster: fleetctl start ${file.path}`
  if (isTemplate(name) || !file.path.endsWith(`/${name}`)) return `its file is ${file.path}, which other units share`
  if (!files.every(({ path }) => path.startsWith('/etc/systemd/system/'))) {
    return `${files.find(({ path }) => !path.startsWith('/etc/systemd/system/'))?.path} belongs to a package, or to another program`
  }
  const secret = files.find(({ isPrivate }) => isPrivate)?.path
  if (secret !== undefined) {
    return `${secret} is private, and units of a cluster are not; move its secrets to an EnvironmentFile=, then: chmod o+r ${secret}`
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

/** How a unit here differs from the cluster's, in words that follow its name; `undefined` if it does not. */
function driftOf({ name, files }: OwnUnit, options: readonly UnitOption[]): string | undefined {
  if (files.length === 0) return `is in the cluster, but not on this machine; see "fleetctl status ${name}"`
  const heading = `differs here, by ${files.map(({ path }) => path).join(' ')}:`
  const checked = checkUnit(name, files)
  if (!checked.ok) return `${heading}\n  ${problemText(checked.error)}`
  const [here, there] = [linesOf(checked.value.options), linesOf(options)]
  const differences = [
    ...beyond(here, there).map((line) => `  only here: ${line}`),
    ...beyond(there, here).map((line) => `  only in the cluster: ${line}`),
  ]
  return differences.length === 0 ? undefined : [heading, ...differences].join('\n')
}

/** A repeated line counts each time: a command that is there twice runs twice. */
function beyond(lines: readonly string[], others: readonly string[]): readonly string[] {
  const left = [...lines]
  for (const line of others) if (left.includes(line)) left.splice(left.indexOf(line), 1)
  return left
}

const linesOf = (options: readonly UnitOption[]): readonly string[] =>
  options.map(({ section, name, value }) => `[${section}] ${name}=${value}`)
