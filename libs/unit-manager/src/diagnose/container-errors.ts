/** Recognizes docker and podman errors in a unit's log tail. The exit status alone does not tell them apart. */
import { findContainerRunCommands } from '@cluster/unit-file'
import { readUnitLines } from './unit-lines.ts'
import type { UnitFailureReason } from './unit-reason.ts'

/** Patterns of docker and podman errors, each with an explanation and a hint. The first match wins. */
const causes: readonly (readonly [words: RegExp, text: string, hint: string])[] = [
  [
    /no space left on device/i,
    'the disk for containers is full on this machine',
    'free space there ("CLIENT system prune"), or move its units away with "fleetctl drain"',
  ],
  [
    /connect to the docker (?:daemon|api)/i,
    'docker does not run on this machine, or does not let the unit in',
    'see "systemctl status docker" there; Requires=docker.service and After=docker.service start it with the unit',
  ],
  [
    /container name .* is already in use|to be able to reuse that name/,
    'another container on this machine has its name',
    'choose another --name, or remove the other one first: ExecStartPre=-CLIENT rm -f NAME',
  ],
  [
    /port is already allocated|address already in use|failed programming external connectivity/,
    'a port that it publishes is taken on this machine',
    'choose another port, or keep the units apart with Conflicts= in [X-Fleet]',
  ],
  [
    /no such secret/,
    'a secret that it needs is not on this machine',
    'run "CLIENT secret create" there; MachineMetadata= in [X-Fleet] keeps the unit on machines that have it',
  ],
  [
    /unknown (?:shorthand )?flag/,
    'CLIENT on this machine does not know one of its options',
    'correct the option, or install a newer CLIENT',
  ],
  [
    /manifest unknown|manifest for .* not found|image not known|did not resolve to an alias|invalid reference format/,
    'its image does not exist',
    'check the registry, the name and the tag of the image',
  ],
  [
    /pull access denied|access to the resource is denied|unauthorized|no basic auth credentials/,
    'its image does not exist, or its registry wants a login',
    'check the name; a unit does not see the login of your shell: set DOCKER_CONFIG or REGISTRY_AUTH_FILE in Environment=',
  ],
  [
    /\/v2\/.*(?:dial tcp|Client\.Timeout|request canceled)|pinging container registry/,
    'its image cannot be fetched: the registry does not answer',
    'check the name of the image, and that this machine reaches the registry',
  ],
]

/** Matches error messages of docker or podman itself. All other lines are output of the container. */
const clientErrorPrefix =
  /^(?:\S*docker: |Error: |Error response from daemon|Get "http|error pulling|Cannot connect to|Got permission denied|unknown .*flag|failed to register layer|write \/var\/lib\/)/

/** Refines `reason` with the docker or podman error in the unit's log tail, if there is one. */
export function explainContainerError(
  unit: string,
  text: string,
  reason: UnitFailureReason,
  log: readonly string[],
): UnitFailureReason {
  const clientErrors = log.filter((line) => clientErrorPrefix.test(line)).join('\n')
  const [, cause, hint] = causes.find(([words]) => words.test(clientErrors)) ?? []
  if (cause === undefined || hint === undefined) return reason
  const start = readUnitLines(unit, text).find('ExecStart')
  const client = /\b(?:docker|podman)\b/.exec(start?.value ?? '')?.[0]
  if (client === undefined) return reason
  const [run] = findContainerRunCommands(start?.value ?? '')
  const named = cause.replace('CLIENT', client).replace('its image', (words) => `${words} ${run?.image ?? ''}`.trim())
  return { ...reason, text: named, line: reason.line ?? start?.text, hint: hint.replace('CLIENT', client) }
}
