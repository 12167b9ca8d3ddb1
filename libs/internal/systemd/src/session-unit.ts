/** The companion unit in which a session runs, and its command line, also for a container. Pure. */
import {
  checkLiteral,
  containerRunOptionValue,
  countArgsBeforeImage,
  countSecretLauncherWords,
  escapeSpecifiers,
  escapeVariables,
  findContainerRunCommands,
  isContainerClient,
  quoteWord,
} from '@cluster/unit-file/internal'
import {
  type SessionMarks,
  sessionMarks,
  type UnitSessionRequest,
  withoutAddressVariables,
} from '@cluster/unit-manager'
import { companionRefusal, inheritedSettings, type LoadedService } from './companion-unit.ts'
import { dbusArrayItems } from './systemd-bus.ts'

/** The terminal of a session, or the sockets of its input, output and errors. */
export type SessionFiles = { readonly tty: string } | { readonly sockets: readonly string[] }

/** A word of `Exec…=` in which systemd still expands variables, as it does in the words that are copied from the unit. */
const quote = (word: string): string => quoteWord(escapeSpecifiers(word))

/** Runs a program by the unit's `PATH`, which systemd would not use. */
const viaShell = ({ terminal }: UnitSessionRequest): readonly string[] => {
  const script = terminal ? 'export TERM="$1"; shift; exec "$@"' : 'exec "$@"'
  return ['/bin/sh', '-c', escapeVariables(script), 'fleetctl', ...(terminal ? [escapeVariables(terminal.name)] : [])]
}

/** A `docker run` or `podman run` in `ExecStart=`. */
type ContainerStart = {
  readonly run: ReturnType<typeof findContainerRunCommands>[number]
  /** The client with its global options, and the words after `run`. The latter are absent within a script. */
  readonly client: readonly string[]
  readonly args: readonly string[] | undefined
  /** The words before the client that give it secrets as variables. */
  readonly launcher?: readonly string[]
  /** `+` or `!` if the client runs with more rights than the unit. */
  readonly prefix: string
}

/** Added by `withContainerDns`. It stands for options. */
const dnsWord = '$FLEET_DNS'

function findContainerStart({ properties }: LoadedService): ContainerStart | undefined {
  for (const command of dbusArrayItems(properties['ExecStartEx']).toReversed()) {
    const [, given, flags] = dbusArrayItems(command)
    const has = (flag: string): boolean => dbusArrayItems(flags).includes(flag)
    // A second container must not ask for the addresses of the first.
    const words = dbusArrayItems(given).map((word) =>
      has('no-env-expand') ? escapeVariables(String(word)) : withoutAddressVariables(String(word)),
    )
    const launcher = words.slice(0, countSecretLauncherWords(words))
    const argv = words.slice(launcher.length)
    const line = argv.map((word) => JSON.stringify(word.replaceAll(` ${dnsWord}`, '')))
    const run = findContainerRunCommands(line.filter((word) => word !== `"${dnsWord}"`).join(' ')).at(-1)
    if (run === undefined) continue
    const prefix = has('privileged') ? '+' : has('no-setuid') ? '!' : ''
    if (!isContainerClient(argv[0] ?? '')) return { run, client: [run.client], args: undefined, prefix }
    const at = argv.indexOf('run')
    return { run, client: argv.slice(0, at), args: argv.slice(at + 1), launcher, prefix }
  }
  return undefined
}

/** Whether the session's command runs in a container. */
export const runsContainer = (unit: LoadedService): boolean => findContainerStart(unit) !== undefined

/** Where systemd looks for a program. A privileged shell must not use a `PATH` that the service may control. */
const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** A script that runs the command in the unit's container, with the mark of a limit if the image has a shell to set it. */
function execInContainer(
  { run, client, args, prefix }: ContainerStart,
  { rssLimitKib }: SessionMarks,
  options: readonly string[],
  command: readonly string[],
) {
  const name = containerRunOptionValue(run, 'name')
  const container = name ?? run.options.find((word) => word.startsWith('--label=fleet.unit='))?.slice(2)
  if (container === undefined)
    throw companionRefusal('session', 'the container of the unit cannot be found', 'give it a --name')
  const call = ['"$program"', ...client.slice(1).map((_, at) => `"$word${at}"`)].join(' ')
  const setLimit = `ulimit -m ${rssLimitKib}`
  const script = [
    // A script of the unit finds its client by the unit's `PATH`.
    `program=$(${args === undefined && prefix === '' ? '' : `PATH=${systemPath}; `}command -v "$1") || exit 127; shift`,
    ...client.slice(1).map((_, at) => `word${at}=$1; shift`),
    // The first ID, without `head`, which the shell would look for in the unit's `PATH`.
    name === undefined ? `ids=$(${call} ps -q --filter "$1"); container=\${ids%%[!0-9a-f]*}` : 'container=$1',
    'shift',
    `${call} exec "$container" /bin/sh -c '${setLimit}' </dev/null >/dev/null 2>&1 && set -- /bin/sh -c '${setLimit}; exec "$@"' fleetctl "$@"`,
    `exec ${call} exec ${options.join(' ')} "$container" "$@"`,
  ]
  return ['/bin/sh', '-c', escapeVariables(script.join('; ')), 'fleetctl', ...client, container, ...command]
}

/** The options of `run` that only one container can have, or that tie it to the service. */
const serviceOption =
  /^(?:--?(?:name|publish(?:-all)?|detach|interactive|tty|rm|replace|restart|sdnotify|cidfile|(?:conmon-)?pidfile|ip6?|mac-address|net(?:work)?-alias|health-[\w-]+|log-(?:driver|opt))(?:=|$)|--label=fleet\.unit=|-p(?![a-z])|-[ditP]+$)/

/** The options and the image of the unit's container, for a second one. */
function taskArguments({ args, prefix }: ContainerStart): readonly string[] {
  const rest = [...(args ?? [])]
  const kept: string[] = []
  for (let word = rest[0]; word === dnsWord || word?.startsWith('-'); word = rest[0]) {
    const option = rest.splice(0, countArgsBeforeImage([word, 'value']) || 1)
    if (!serviceOption.test(word)) kept.push(...option)
  }
  const [image] = rest
  // A variable without braces may hold any options.
  if (image !== undefined && !/^\$[^{]/.test(image) && prefix === '') return [...kept, image]
  const why = 'ExecStart= is not a plain "docker run" or "podman run", so its container cannot be copied'
  throw companionRefusal('session', why, 'use "fleetctl exec"')
}

function commandLines(unit: LoadedService, request: UnitSessionRequest, id: string) {
  const { command: given, mode, terminal } = request
  for (const [index, word] of given.entries()) checkLiteral(word, `word ${index + 1} of the command`)
  const command = given.map(escapeVariables)
  const start = findContainerStart(unit)
  const line = (key: string, words: readonly string[]): string => `${key}${words.map(quote).join(' ')}`
  if (start === undefined) return [line('ExecStart=', [...viaShell(request), ...command])]
  const options = [
    '-i',
    ...(terminal ? ['-t', '-e', `TERM=${terminal.name.replace(/[^\w.+-]/g, '')}`] : []),
    '-e',
    sessionMarks(id).variable,
  ]
  if (mode === 'exec')
    return [line(`ExecStart=${start.prefix}`, execInContainer(start, sessionMarks(id), options, command))]
  const name = `fleet-task-${id}`
  return [
    line('ExecStart=', [
      ...(start.launcher ?? []),
      ...start.client,
      'run',
      '--rm',
      '--name',
      name,
      ...options,
      ...taskArguments(start),
      ...command,
    ]),
    // podman's `--rm` is the work of a process in this cgroup, which may be ended before it is done.
    line('ExecStopPost=-', [
      '/bin/sh',
      '-c',
      escapeVariables('"$@" >/dev/null 2>&1'),
      'sh',
      ...start.client,
      'rm',
      '-f',
      name,
    ]),
  ]
}

/**
 * The text of the companion. It is a oneshot, so its start job lasts as long as the command. It stays loaded after a
 * failure, with the exit code.
 *
 * @throws SystemdError `systemd/refused`; UnitFileError `unit-file/bad-value` for a word that no process can receive
 */
export function renderSessionUnit(
  unit: LoadedService,
  request: UnitSessionRequest,
  id: string,
  files: SessionFiles,
): string {
  const { mode } = request
  const streams = ['Input', 'Output', 'Error']
  return [
    '[Unit]',
    `Description=fleetctl ${mode === 'exec' ? 'exec' : 'run'} ${unit.name}`,
    ...(mode === 'exec' ? [`JoinsNamespaceOf=${unit.name}`, `StopPropagatedFrom=${unit.name}`] : []),
    '[Service]',
    // A unit that does not run has no runtime directory.
    ...inheritedSettings(unit, 'session').map((line) => line.replace(/^BindPaths="(?=\/run\/[^"\s:]+"$)/, '$&-')),
    'Type=oneshot',
    ...commandLines(unit, request, id),
    ...('tty' in files
      ? ['StandardInput=tty-force', 'StandardOutput=tty', 'StandardError=tty', `TTYPath=${files.tty}`]
      : files.sockets.map((path, at) => `Standard${streams[at]}=file:${escapeSpecifiers(path)}`)),
    'SendSIGHUP=yes',
    'TimeoutStopSec=5\n',
  ].join('\n')
}
