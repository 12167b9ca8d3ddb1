/**
 * Lets a Quadlet container or pod keep its addresses on podman's bridge networks until the machine reboots.
 *
 * podman gives each start the next address of the subnet, and programs such as nginx resolve a neighbour's name once. So
 * the local copy of the unit records what podman has chosen, and asks for that again. The MAC address is kept too, or the
 * neighbours' ARP entries would be stale. If any of this fails, podman chooses as it would otherwise.
 */
import {
  type ContainerRunCommand,
  containerRunOptionValue,
  escapeVariables,
  findContainerRunCommands,
} from '@cluster/unit-file/internal'
import { readServiceOptions, type ScriptPrograms, scriptPrograms } from './confinement.ts'
import {
  addressHeading,
  addressVariable,
  appendedBlockMarker,
  silentShellCommand,
  startCommands,
} from './container-cleanup.ts'

/** In memory, as podman's own leases are. After a reboot, every container resolves its neighbours again. */
const recordDirectory = '/run/fleet-addresses'

/** A value of `--network` that names a network, and no mode. */
const namedNetwork =
  /^(?!(?:host|none|private|bridge|default|podman|container|ns|slirp4netns|pasta)(?::|$))([\w%][\w.%-]*)(:[\w.%:,=-]+)?$/

/** Makes `podman inspect` print a line `NETWORK IPV4 MAC IPV6` for each network of a container. */
const addressFormat =
  '{{range $name, $it := .NetworkSettings.Networks}}{{println $name $it.IPAddress $it.MacAddress $it.GlobalIPv6Address}}{{end}}'

/** Adds a variable to each `--network` of the unit's container, and the commands that set it. Other units stay unchanged. */
export function withStableAddresses(text: string, directory = recordDirectory): string {
  if (!text.includes('podman') || text.includes(addressVariable)) return text
  const [own = '', ...blocks] = text.split(appendedBlockMarker)
  const settings: string[] = []
  let count = 0
  const edited = own.replace(startCommands, (line) => {
    const [run] = findContainerRunCommands(line.slice(line.indexOf('=') + 1).replaceAll('\\\n', ' '), ['run', 'create'])
    const container = run && startedContainerOf(run)
    // A prefix changes the rights of the command, or turns its variables off.
    if (run === undefined || container === undefined || !/^\w+=\//.test(line)) return line
    const programs = scriptPrograms(readServiceOptions(own), run.client)
    return line.replace(/(?<=\s--network[ =])\S+/g, (value) => {
      const [, network, options = ''] = namedNetwork.exec(value) ?? []
      if (network === undefined || !run.options.some((word) => word.endsWith(value))) return value
      const variable = `${addressVariable}${++count}`
      // Neighbours know the container's name, so neither the unit's name nor the order of its networks may count.
      const record = `${directory}/${container}@${network}`
      const args = `sh ${network} ${container} ${record} '${escapeVariables(addressFormat)}'`
      const request = requestScript(programs, variable, options, run)
      settings.push(
        `Environment=${variable}=`,
        `EnvironmentFile=-${record}.env`,
        // A pod is created by an `ExecStartPre=`, before which only conditions run.
        `${line.startsWith('ExecStartPre') ? 'ExecCondition' : 'ExecStartPre'}=-${silentShellCommand(request)} ${args}`,
        `ExecStartPost=-${silentShellCommand(recordScript(programs, directory))} ${args}`,
      )
      return `${value}\${${variable}}`
    })
  })
  if (count === 0) return text
  return `${[edited, ...blocks].join(appendedBlockMarker)}${addressHeading}[Service]\n${settings.join('\n')}\n`
}

/** The name of the container that has the addresses, if it runs by the time of `ExecStartPost=`. */
function startedContainerOf(run: ContainerRunCommand): string | undefined {
  const isAwaited = containerRunOptionValue(run, 'sdnotify') !== undefined
  const name = containerRunOptionValue(run, isAwaited ? 'name' : 'infra-name') ?? ''
  return run.client.endsWith('podman') && /^[\w.%-]+$/.test(name) ? name : undefined
}

/**
 * Turns the record into options of `--network`, except for those that the unit has itself. A record counts only for the
 * network that it was made on, and only if no other container has got its address meanwhile.
 */
function requestScript(
  { setPath, client }: ScriptPrograms,
  variable: string,
  options: string,
  run: ContainerRunCommand,
): string {
  const wanted = Object.entries({ ip: 'ip', mac: 'mac-address', ip6: 'ip6' })
    .filter(([option, flag]) => !new RegExp(`[:,]${option}=`).test(options) && !containerRunOptionValue(run, flag))
    .map(([option]) => `\${${option}:+,${option}=$${option}}`)
  const others = `${client} ps --format {{.Names}} --filter "network=$1" | grep -vxF "$2"`
  return [
    `${setPath}umask 022; rm -f "$3.env"; [ -e "$3" ] || exit 0`,
    'read id network ip mac ip6 < "$3"',
    `[ "$id" = "$(${client} network inspect --format {{.ID}} "$1")" ] || exit 0`,
    `others=$(${others})`,
    `[ -n "$others" ] && ${client} container inspect --format "$4" $others | grep -qF "$1 $ip " && exit 0`,
    `options=${wanted.join('')}`,
    `echo "${variable}=\${options:+${options === '' ? ':' : ','}}\${options#,}" > "$3.env"; exit 0`,
  ].join('; ')
}

/**
 * Records the addresses, and fixes the MAC address of the bridge. netavark 1.4 of Debian 12 leaves that to the kernel,
 * which takes it from one of the ports. It would change with a restart, and cut the other containers off from their gateway.
 */
const recordScript = ({ setPath, client }: ScriptPrograms, directory: string): string =>
  [
    `${setPath}set -- "$@" $(${client} network inspect --format "{{.Driver}} {{.ID}} {{.NetworkInterface}}" "$1")`,
    '[ "$5" = bridge ] || exit 0',
    'ip link set dev "$7" address "$(cat "/sys/class/net/$7/address")"',
    `found=$(${client} container inspect --format "$4" "$2" | grep "^$1 [0-9]") || exit 0`,
    `umask 022; mkdir -p ${directory}; echo "$6 $found" > "$3"`,
  ].join('; ')
