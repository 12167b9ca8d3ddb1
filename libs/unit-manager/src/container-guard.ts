/**
 * A container is no child of the unit that runs it: when its client is killed, or gives up waiting, docker runs it on, and
 * the cluster would start it elsewhere a second time. So the file of such a unit gets a last command on its machine that
 * ends its containers: systemd counts the unit as stopped when they have ended, whoever stopped it, and why.
 */
import { type ContainerRun, containerRuns, readOptions, runOption } from '@cluster/unit-file'

/** How every addition to a unit's file begins. */
export const guardHeading = '\n# Added on this machine: '
const heading = `${guardHeading}containers end with their unit.\n`

/**
 * Containers that docker itself starts again when its machine comes back, maybe long after their unit has moved: a file for
 * each while its unit runs, named after the container, with the boot and the client. Whoever manages the units ends those of
 * an earlier boot.
 */
export const returningContainers = '/var/lib/fleet/containers'

/** The text of a unit with the commands that end its containers; unchanged for a unit without any. */
export function withContainerGuard(text: string): string {
  const options = readOptions(text)
  const lines = (options.ok ? options.value : [])
    .filter(({ section, name }) => section === 'Service' && name.startsWith('ExecStart'))
    .flatMap(({ value }) => containerRuns(value.replace(/\\\n/g, ' ')))
    // podman ends those by itself: they are in the cgroup of the unit.
    .filter((run) => runOption(run, 'cgroups') !== 'split')
    .flatMap(guardOf)
  return lines.length === 0 ? text : `${text}${heading}[Service]\n${[...new Set(lines)].join('')}`
}

function guardOf(run: ContainerRun): readonly string[] {
  const { client } = run
  const name = runOption(run, 'name') ?? ''
  if (!/^[\w.%${}-]+$/.test(name) || !/^[\w./-]+$/.test(client)) return []
  // Mostly there is none left, and that is no news.
  const stop = `${client} stop ${name} >/dev/null 2>&1`
  if ((runOption(run, 'restart') ?? 'no') === 'no') return [`ExecStopPost=-/bin/sh -c "${stop}"\n`]
  const file = `${returningContainers}/${name}`
  const note = `mkdir -p ${returningContainers}; (cat /proc/sys/kernel/random/boot_id; echo ${client}) > ${file}`
  // docker brings back what is to restart always, even if somebody had stopped it.
  const end = `${client} update --restart=no ${name} >/dev/null 2>&1; ${stop}`
  return [`ExecStartPre=-+/bin/sh -c "${note}"\n`, `ExecStopPost=-+/bin/sh -c "${end}; rm -f ${file}"\n`]
}

/** The bytes of a unit's file without what was added here. */
export function withoutGuards(file: Uint8Array): Uint8Array {
  const at = Buffer.from(file.buffer, file.byteOffset, file.byteLength).indexOf(guardHeading)
  return at === -1 ? file : file.subarray(0, at)
}
