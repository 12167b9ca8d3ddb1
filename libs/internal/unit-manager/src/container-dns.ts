/**
 * Gives a unit's containers the machine's name server. With systemd-resolved, docker and podman hand containers on their
 * default network the upstream servers, which do not know the cluster's names.
 *
 * The option comes from a variable, which the unit reads at each start from a file of `fleetctl names setup`. So the
 * set-up, and its removal, also apply to units that are loaded already.
 */
import { containerRunOptionValue, findContainerRunCommands } from '@cluster/unit-file/internal'
import {
  appendedBlockMarker,
  dnsHeading,
  dnsVariable,
  makesContainerOrPod,
  startCommands,
} from './container-cleanup.ts'

/** Adds `$FLEET_DNS` to the commands that need `--dns`. Other units stay unchanged. */
export function withContainerDns(text: string): string {
  if (text.includes(dnsVariable)) return text
  const [own = '', ...blocks] = text.split(appendedBlockMarker)
  const edited = own.replace(startCommands, (line) =>
    // The prefix ":" turns variables off.
    /^\w+=[-@+!]*:/.test(line)
      ? line
      : line.replace(makesContainerOrPod, (start: string, _client: string, offset: number) =>
          needsDns(line.slice(offset), /\spod\s/.test(start) ? 'pod' : 'container')
            ? `${start} $${dnsVariable}`
            : start,
        ),
  )
  if (edited === own) return text
  const settings = `[Service]\nEnvironment=${dnsVariable}=\nEnvironmentFile=-/run/fleet-dns.env\n`
  return `${[edited, ...blocks].join(appendedBlockMarker)}${dnsHeading}${settings}`
}

/**
 * docker's own networks ask systemd-resolved; on podman's, `--dns` would hide the other containers; and a container
 * that shares a network stack refuses the option.
 */
function needsDns(command: string, kind: 'container' | 'pod'): boolean {
  const [run] = findContainerRunCommands(command.replaceAll('\\\n', ' '), ['run', 'create'])
  // A variable without braces may hold any options.
  if (run === undefined || /^\$+[^{$]/.test(run.image)) return false
  const has = (option: RegExp): boolean => run.options.some((word) => option.test(word))
  if (has(/^--?dns(?:=|$)|:\/etc\/resolv\.conf/)) return false
  if (has(kind === 'pod' ? /^--infra=false$/ : /^--pod(?:-id-file)?(?:=|$)/)) return false
  const network = containerRunOptionValue(run, 'network') ?? containerRunOptionValue(run, 'net') ?? 'bridge'
  return /^(?:bridge|default|podman|slirp4netns|pasta)(?::|$)/.test(network)
}
