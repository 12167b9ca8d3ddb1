/**
 * A container is no child of the unit that runs it: when its client is killed, or gives up waiting, docker runs it on, and
 * the cluster would start it elsewhere a second time. So the file of such a unit is changed on its machine: its containers
 * get a label, and a last command ends all that have it. systemd counts the unit as stopped only after that.
 */
import { containerRuns, readOptions, runOption } from '@cluster/unit-file'
import { prePullLines } from './image-pull.ts'

/** How every addition to a unit's file begins. */
export const localAdditionMarker = '\n# Added on this machine: '
const heading = `${localAdditionMarker}containers end with their unit.\n`

/**
 * Units whose containers docker itself starts again when its machine comes back, maybe long after the unit has moved: a
 * file for each while it runs, named after its label, with the boot and the client.
 */
export const autoRestartDirectory = '/var/lib/fleet/containers'

const anyClient = String.raw`(?<![\w./$}]|\w-)((?:/[\w./-]*/)?(?:docker|podman|nerdctl))`
/** A line may go on behind a backslash. */
const gap = String.raw`[\s\\]+`
const clientOption = String.raw`${gap}-[^\s\\]+(?:${gap}(?!volume|network|pod|secret|compose)[^\s\\-][^\s\\]*)??`
/** `docker run`, `podman --log-level=info container create`: the client, and all up to the place of the first option. */
const makesContainer = new RegExp(
  `${anyClient}(?:${clientOption})*?(?:${gap}container)?${gap}(?:run|create)(?=${gap})`,
  'g',
)
/** `docker start -a web`: the client and the name. Somebody else may have made that container, so it has no label. */
const startsContainer = new RegExp(String.raw`${anyClient} start (?:-\S+ )*([^\s;'"]+)`, 'g')
const startCommands = /^ExecStart\w*=(?:.*\\\n)*.*/gm
const addedLabel = /(?<=run|create) --label=fleet\.unit=[\w:.@-]+/g

/** The text of a unit with the commands that fetch its image and end its containers; unchanged for a unit without any. */
export function withContainerCleanup(unit: string, text: string): string {
  const options = /docker|podman|nerdctl/.test(text) ? readOptions(text) : undefined
  if (options?.ok !== true) return text
  const label = unit.replaceAll('\\', '_')
  const commands: string[] = []
  const labelled = text.replace(startCommands, (line) => {
    // podman ends those by itself: they are in the cgroup of the unit.
    if (line.includes('--cgroups=split')) return line
    commands.push(line.replaceAll('\\\n', ' '))
    return line.replace(makesContainer, `$& --label=fleet.unit=${label}`)
  })
  const lines = [...prePullLines(options.value), ...cleanupLines(label, commands)]
  // The hash of a unit is that of its own text, so the change must be one that can be undone.
  if (lines.length === 0 || labelled.replace(addedLabel, '') !== text) return text
  return `${labelled}${heading}[Service]\n${lines.join('\n')}\n`
}

/** The bytes of a unit's file without what was added here. */
export function withoutLocalAdditions(file: Uint8Array): Uint8Array {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.byteLength)
  const at = bytes.indexOf(localAdditionMarker)
  if (!bytes.includes(heading)) return at === -1 ? file : file.subarray(0, at)
  return Buffer.from(bytes.toString('latin1', 0, at).replace(addedLabel, ''), 'latin1')
}

/** A shell script that ends the containers of a unit, so that docker does not bring them back. It fails while docker is down. */
export const stopPermanentlyScript = (client: string, label: string): string =>
  `ids=$(${client} ps -aq --filter label=fleet.unit=${label}) || exit; ${client} update --restart=no $ids; ${stopScript(client)}`

/** When TimeoutStopSec= is over, systemd sends TERM: then the containers are killed. That signal may hit the first tries. */
const stopScript = (client: string): string =>
  `hurry() { for try in 1 2 3 4 5; do ${client} kill $ids && break; sleep 0.2; done; }; trap hurry TERM; [ -z "$ids" ] || { ${client} stop $ids & wait $!; }`

function cleanupLines(label: string, commands: readonly string[]): readonly string[] {
  const found = (pattern: RegExp) => commands.flatMap((command) => [...command.matchAll(pattern)])
  // What ExecStartPre= starts by name may be shared with other units.
  const starts = found(startsContainer).filter(({ input }) => input.startsWith('ExecStart='))
  const runs = commands.flatMap((line) => containerRuns(line.slice(line.indexOf('=') + 1)))
  const clients = new Set([...found(makesContainer), ...starts].map(([, client = '']) => client))
  // No client passes systemd's signal on to a detached container.
  const isDetached = runs.some(({ options }) => options.some((word) => /^(?:--detach|-[it]*d[it]*)$/.test(word)))
  const atEnd = (command: string) => [...(isDetached ? [`ExecStop=${command}`] : []), `ExecStopPost=${command}`]
  return [...clients].flatMap((client) => {
    if (runs.some((run) => (runOption(run, 'restart') ?? 'no') !== 'no')) {
      const [file, end] = [`${autoRestartDirectory}/${label}`, stopPermanentlyScript(client, label)]
      const note = `mkdir -p ${autoRestartDirectory}; (cat /proc/sys/kernel/random/boot_id; echo ${client}) > ${file}`
      return [
        // A condition runs before the unit's own commands.
        `ExecCondition=-+${shell(`[ ! -e ${file} ] || (${end}); ${note}; exit 0`)}`,
        ...atEnd(`-+${shell(`${end} && rm -f ${file}`)}`),
      ]
    }
    // A container that ran before its unit was adopted has no label. Its name counts only if the client was killed: a
    // client that ended by itself may have found the name taken by a stranger.
    const list = `ids=$(${client} ps -q --filter label=fleet.unit=${label}; echo $1; [ "$EXIT_CODE" != killed ] || echo $2)`
    const names = [starts.map(([, , name]) => name), runs.map((run) => runOption(run, 'name'))].map(
      (all) => `"${all.filter((name = '') => /^[\w.%${}-]+$/.test(name)).join(' ')}"`,
    )
    return atEnd(`-${shell(`${list}; ${stopScript(client)}`)} sh ${names.join(' ')}`)
  })
}

/** It says nothing: the last lines of the log are to be those of the unit. */
const shell = (script: string): string => `/bin/sh -c 'exec >/dev/null 2>&1; ${script.replaceAll('$', '$$$$')}'`
