/** Warnings about valid Quadlet files that will not work as meant on the machines of a cluster. */
import { addWarning, assignmentsSinceReset, type Quadlet } from './quadlet.ts'

/** The keys whose options the `--help` of podman 4.3.1 does not list, by section. */
const keysAfter43: Readonly<Record<string, string>> = {
  Artifact: 'Artifact',
  Build: 'GroupAdd',
  Container:
    'HealthLogDestination HealthMaxLogCount HealthMaxLogSize HealthStartupCmd HealthStartupInterval HealthStartupRetries HealthStartupSuccess HealthStartupTimeout Retry RetryDelay',
  Image: 'DecryptionKey Policy Retry RetryDelay',
  Kube: 'ExitCodePropagation KubeDownForce PublishPort',
  Network: 'DNS InterfaceName',
}

export function warnOfNewerKeys(unit: Quadlet): void {
  for (const key of ['ContainersConfModule', ...(keysAfter43[unit.type.section]?.split(' ') ?? [])]) {
    const [line] = assignmentsSinceReset(unit.own, key)
    if (line === undefined) continue
    const message = `${key}= in [${unit.type.section}] fails on podman 4.3, which Debian 12 has`
    const other = key === 'PublishPort' ? 'write hostPort in the YAML file' : 'remove the line'
    const remedy = `${other}, or choose machines with a newer podman by MachineMetadata=`
    addWarning(unit, 'newer-podman', line, message, remedy)
  }
}

/** Patterns of `Key=value` lines, each with what the line does under root and what to write instead. */
const rootlessLines: readonly (readonly [line: RegExp, effect: string, remedy: string])[] = [
  [
    /^(?:UserNS=|RemapUsers=|PodmanArgs=.*--userns[= ])"?keep-id/,
    'keep-id has no user to keep, and fails on podman 4.3',
    'remove it, and name the user with User=UID in [Container]',
  ],
  [
    /^(?:Network=|PodmanArgs=.*--net(?:work)?[= ])"?pasta\b/,
    'pasta works only without root',
    'remove it, or name a .network file',
  ],
  [/(?<!%)(?:%%)*%h/, '%h is /root', 'write an absolute path, a named volume, or a path relative to this file'],
  [/(?<!%)(?:%%)*%E/, '%E is /etc', 'write an absolute path, or a path relative to this file'],
  [/(?<!%)(?:%%)*%[uUgG]/, '%u and %g are root, and %U and %G are 0', 'write the name or number of the user'],
]

export function warnOfRootlessLines(unit: Quadlet): void {
  for (const line of unit.sections.flatMap(({ lines }) => lines)) {
    if (line.key === undefined || /^(?:Description|Documentation)$/.test(line.key)) continue
    for (const [pattern, effect, remedy] of rootlessLines) {
      if (!pattern.test(`${line.key}=${line.value}`)) continue
      const message = `this line is for rootless podman, but a cluster runs it as root: ${effect}`
      addWarning(unit, 'rootless', line, message, remedy)
    }
  }
}
