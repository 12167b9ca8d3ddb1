/**
 * Makes a unit's containers stop with the unit.
 *
 * A docker container is not in its unit's cgroup: if the docker client is killed or times out, the container keeps
 * running, and the cluster could start a second copy elsewhere. So the local copy of the unit file is rewritten: its
 * containers get a label, and an `ExecStopPost=` stops every container with that label. systemd reports the unit as
 * stopped only after that command.
 */

import type { UnitOption } from '@cluster/unit-file/internal'
import {
  type ContainerRunCommand,
  containerRunOptionValue,
  escapeVariables,
  findContainerRunCommands,
  readOptions,
} from '@cluster/unit-file/internal'
import { readServiceOptions, type ScriptPrograms, scriptPrograms, trustedClient } from './confinement.ts'
import { imagePullUnitLines } from './image-pull.ts'

/** The comment that starts each block of settings that a unit manager appends to its local copy of a unit file. */
export const appendedBlockMarker = '\n# Added on this machine: '
const heading = `${appendedBlockMarker}containers end with their unit.\n`
/** The block and the variable that `withContainerDns` adds. */
export const dnsHeading = `${appendedBlockMarker}containers ask its name server.\n`
export const dnsVariable = 'FLEET_DNS'
/** The block that `withStableAddresses` adds, and how the names of its variables begin. */
export const addressHeading = `${appendedBlockMarker}containers keep their addresses.\n`
export const addressVariable = 'FLEET_ADDRESS_'

/** Removes the variables of `withStableAddresses` from a command. */
export const withoutAddressVariables = (text: string): string =>
  text.replace(new RegExp(String.raw`\$\{${addressVariable}\d+\}`, 'g'), '')

/**
 * Records the units whose containers have a `--restart` policy. docker restarts those after a reboot, possibly long
 * after the unit has moved. Each running unit has one file, named after its label, with the boot ID and the client's
 * path.
 */
export const restartPolicyRecordDirectory = '/var/lib/fleet/containers'

const anyClient = String.raw`(?<![\w./$}]|\w-)((?:/[\w./-]*/)?(?:docker|podman|nerdctl))`
/** Whitespace between words, including line continuations. */
const gap = String.raw`[\s\\]+`
const clientOption = String.raw`${gap}-[^\s\\]+(?:${gap}(?!volume|network|pod|secret|compose)[^\s\\-][^\s\\]*)??`
const makes = (objects: string): RegExp =>
  new RegExp(`${anyClient}(?:${clientOption})*?(?:${gap}(?:${objects}))?${gap}(?:run|create)(?=${gap})`, 'g')
/** Matches `docker run` or `podman --log-level=info container create`, up to where an option can be inserted. */
const makesContainer = makes('container')
/** Also matches `podman pod create`. */
export const makesContainerOrPod = makes('container|pod')
/** Matches `docker start -a web` and captures client and name. Such a container may lack our label. */
const startsContainer = new RegExp(String.raw`${anyClient} start (?:-\S+ )*([^\s;'"]+)`, 'g')
/** A container name that needs no quoting in a unit file. */
const plainName = /^[\w.%${}-]+$/
/** Matches each `ExecStart…=` setting, with its continuation lines. */
export const startCommands = /^ExecStart\w*=(?:.*\\\n)*.*/gm
const addedLabel = /(?<=run|create) --label=fleet\.unit=[\w:.@-]+/g

/** Adds commands to a unit file that pull its image and stop its containers. Other units stay unchanged. */
export function withContainerCleanup(unit: string, text: string): string {
  const options = /docker|podman|nerdctl/.test(text) ? readOptions(text) : undefined
  if (options?.ok !== true) return text
  const label = labelOf(unit)
  const commands: string[] = []
  const labelled = text.replace(startCommands, (line) => {
    // With `--cgroups=split` the container is in the unit's cgroup, so it stops with the unit.
    if (line.includes('--cgroups=split')) return line
    commands.push(line.replaceAll('\\\n', ' '))
    return line.replace(makesContainer, `$& --label=fleet.unit=${label}`)
  })
  const lines = [...imagePullUnitLines(options.value), ...cleanupLines(label, commands, options.value)]
  // Skip a rewrite that cannot be undone exactly: the unit's hash is later computed from the restored original.
  if (lines.length === 0 || labelled.replace(addedLabel, '') !== text) return text
  return `${labelled}${heading}[Service]\n${lines.join('\n')}\n`
}

/** Restores the original bytes of a unit file by removing the options and blocks that this machine added. */
export function stripLocalUnitEdits(file: Uint8Array): Uint8Array {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.byteLength)
  const at = bytes.indexOf(appendedBlockMarker)
  if (at === -1) return file
  let text = bytes.toString('latin1', 0, at)
  if (bytes.includes(dnsHeading)) text = text.replaceAll(` $${dnsVariable}`, '')
  if (bytes.includes(addressHeading)) text = withoutAddressVariables(text)
  if (bytes.includes(heading)) text = text.replace(addedLabel, '')
  return Buffer.from(text, 'latin1')
}

/** A shell script that stops a unit's containers after clearing their restart policy. It fails while docker is down. */
export const containerStopScript = (client: string, label: string): string =>
  `ids=$(${client} ps -aq --filter label=fleet.unit=${label}) || exit; ${client} update --restart=no $ids; ${stopScript(client)}`

/**
 * A shell script that stops the containers in `$ids`. When `TimeoutStopSec=` expires, systemd sends SIGTERM and the
 * script kills them instead. It retries, because the same SIGTERM may hit the first `docker kill`.
 */
const stopScript = (client: string): string =>
  `hurry() { for try in 1 2 3 4 5; do ${client} kill $ids && break; sleep 0.2; done; }; trap hurry TERM; [ -z "$ids" ] || { ${client} stop $ids & wait $!; }`

const labelOf = (unit: string): string => unit.replaceAll('\\', '_')

const hasRestartPolicy = (run: ContainerRunCommand): boolean =>
  (containerRunOptionValue(run, 'restart') ?? 'no') !== 'no'

/** Root runs the client that a record names, so the unit's `UMask=` must not make the record writable for others. */
const recordScript = (client: string, label: string): string =>
  `umask 022; mkdir -p ${restartPolicyRecordDirectory}; (cat /proc/sys/kernel/random/boot_id; echo ${client}) > ${restartPolicyRecordDirectory}/${label}`

/** A script for root that writes a unit's file in `restartPolicyRecordDirectory`, if the unit needs one and is confined. */
export function confinedRestartRecordScript(unit: string, text: string, isConfined: () => boolean): string | undefined {
  const run = readServiceOptions(text)
    .flatMap(({ name, value }) => (name.startsWith('ExecStart') ? findContainerRunCommands(value) : []))
    .find(hasRestartPolicy)
  return run && isConfined()
    ? recordScript(
        trustedClient(run.client, () => true),
        labelOf(unit),
      )
    : undefined
}

function cleanupLines(label: string, commands: readonly string[], settings: readonly UnitOption[]): readonly string[] {
  const found = (pattern: RegExp) => commands.flatMap((command) => [...command.matchAll(pattern)])
  // A container that `ExecStartPre=` starts by name may be shared with other units, so it is not stopped.
  const starts = found(startsContainer).filter(({ input }) => input.startsWith('ExecStart='))
  const runs = commands.flatMap((line) => findContainerRunCommands(line.slice(line.indexOf('=') + 1)))
  const clients = new Set([...found(makesContainer), ...starts].map(([, client = '']) => client))
  // A detached container has no client process that could forward systemd's stop signal.
  const isDetached = runs.some(({ options }) => options.some((word) => /^(?:--detach|-[it]*d[it]*)$/.test(word)))
  const atEnd = (command: string) => [...(isDetached ? [`ExecStop=${command}`] : []), `ExecStopPost=${command}`]
  return [...clients].flatMap((ownClient) => {
    if (runs.some(hasRestartPolicy)) {
      // These commands are privileged only if the unit itself starts its container that way.
      const own = found(makesContainer).find(([, path]) => path === ownClient)
      const prefix = /^\w+=[-@:]*(\+|!*)/.exec(own?.input ?? '')?.[1] ?? ''
      const { setPath, client } = scriptPrograms(settings, ownClient, prefix)
      const [file, end] = [`${restartPolicyRecordDirectory}/${label}`, containerStopScript(client, label)]
      return [
        // Stop leftover containers and record this boot in `ExecCondition=`, which runs before the unit's own commands.
        `ExecCondition=-${prefix}${silentShellCommand(`${setPath}[ ! -e ${file} ] || (${end}); ${recordScript(client, label)}; exit 0`)}`,
        ...atEnd(`-${prefix}${silentShellCommand(`${setPath}${end} && rm -f ${file}`)}`),
      ]
    }
    const { setPath, client } = scriptPrograms(settings, ownClient)
    // A container that was started before fleet adopted its unit has no label. It is stopped by name, but only if the
    // client was killed: a client that exited by itself may have failed because an unrelated container has that name.
    const list = `ids=$(${client} ps -q --filter label=fleet.unit=${label}; echo $1; [ "$EXIT_CODE" != killed ] || echo $2)`
    const names = [starts.map(([, , name]) => name), runs.map((run) => containerRunOptionValue(run, 'name'))].map(
      (all) => `"${all.filter((name = '') => plainName.test(name)).join(' ')}"`,
    )
    return [
      ...atEnd(`-${silentShellCommand(`${setPath}${list}; ${stopScript(client)}`)} sh ${names.join(' ')}`),
      ...runs.filter((run) => run.client === ownClient).flatMap((run) => removalLines(label, run, { setPath, client })),
    ]
  })
}

/**
 * Completes podman's `--rm`. podman has no daemon: the process that removes the container is in the unit's cgroup, and
 * systemd may end it halfway. The name would then stay taken, and the unit could not start on this machine again.
 */
function removalLines(label: string, run: ContainerRunCommand, { setPath, client }: ScriptPrograms): readonly string[] {
  const name = containerRunOptionValue(run, 'name') ?? ''
  if (!run.client.endsWith('podman') || !run.options.includes('--rm') || !plainName.test(name)) return []
  const list = `${client} ps -aq --filter label=fleet.unit=${label} --filter "name=^$1$"`
  return [
    `ExecStopPost=-${silentShellCommand(`${setPath}for id in $(${list}); do ${client} rm -fv $id; done`)} sh ${name}`,
  ]
}

/** Wraps a script for `Exec…=` and discards its output, so that the log tail shows the unit's own output. */
export const silentShellCommand = (script: string): string =>
  `/bin/sh -c 'exec >/dev/null 2>&1; ${escapeVariables(script)}'`
