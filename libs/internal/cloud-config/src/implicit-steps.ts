/**
 * Adapts the steps of a document to a machine that is not CoreOS: adds the user `core` and the platform's metadata,
 * gives the settings of locksmith to fleetd, and leaves out the services that do not exist.
 */
import { absentUpdateUnits } from './check-config.ts'
import type { CloudConfig } from './fields.ts'
import { adaptLegacyEtcd } from './legacy-etcd.ts'
import { withRebootSettings } from './reboot-settings.ts'
import type { ProvisioningStep } from './step.ts'

/** The input of `withImplicitSteps`: a planned document, and the facts about the machine. */
export type ImplicitStepsInput = {
  readonly steps: readonly ProvisioningStep[]
  readonly config: CloudConfig
  /** From the cloud platform: a host name, and SSH keys for `core`. */
  readonly metadata: { readonly hostname?: string | undefined; readonly keys?: readonly string[] | undefined }
  /** The names of the machine's users. */
  readonly users: ReadonlySet<string>
  /** The machine's groups, with their members. */
  readonly groups: ReadonlyMap<string, readonly string[]>
  readonly hasSudo: boolean
  readonly keyLabel: string
}

/** The steps of a document, together with those that CoreOS performs without being asked. */
export type ImplicitSteps = {
  readonly steps: readonly ProvisioningStep[]
  /** Rights that `core` has on CoreOS and will not have here, each with the command that grants it. */
  readonly warnings: readonly { readonly message: string; readonly remedy: string }[]
}

/** The groups that give `core` what it has on CoreOS: root by sudo, docker, fleetctl and the journal. */
const coreGroups = ['sudo', 'docker', 'fleet', 'systemd-journal']

/** Returns the steps to execute on the machine, given those of `planCloudConfig`. An existing user gains no rights. */
export function withImplicitSteps(input: ImplicitStepsInput): ImplicitSteps {
  const { config, metadata, users, groups, keyLabel } = input
  const absent = absentUpdateUnits(config)
  const planned = withRebootSettings(adaptLegacyEtcd(input.steps, config), config).filter(
    (step) => !((step.kind === 'command-unit' || step.kind === 'enable-unit') && absent.includes(step.unit)),
  )
  const steps = [...joinKeysOfCore(planned, keyLabel, metadata.keys ?? [])]
  if (config.hostname === undefined && metadata.hostname !== undefined) {
    steps.unshift({ kind: 'set-hostname', hostname: metadata.hostname })
  }
  const isCoreListed = config.users?.some(({ name }) => name === 'core') === true
  const usesCore = isCoreListed || steps.some(needsCore)
  // Every CoreOS machine has the user `core`, and documents rely on it.
  if (usesCore && !isCoreListed && !users.has('core')) steps.unshift(addCore)
  const existingGroups = coreGroups.filter((group) => groups.has(group))
  return {
    steps: steps.flatMap((step) => (step.kind === 'add-user' ? withRights(step, config, existingGroups) : [step])),
    warnings: usesCore ? missingRightsOfCore(input) : [],
  }
}

type AddUser = Extract<ProvisioningStep, { kind: 'add-user' }>

/** On CoreOS, the group sudo needs no password. Debian asks for one, which a user without `passwd` could never give. */
function withRights(
  step: AddUser,
  { users = [] }: CloudConfig,
  groupsOfCore: readonly string[],
): readonly ProvisioningStep[] {
  const { user } = step
  const { groups = [], passwd, shell } = users.find(({ name }) => name === user) ?? {}
  if (user !== 'core') return groups.includes('sudo') && passwd === undefined ? [sudoRule(user), step] : [step]
  const options = step.arguments
    .slice(0, -1)
    .filter((word, at, all) => word !== '--groups' && all[at - 1] !== '--groups')
  const allGroups = [...new Set([...groups, ...groupsOfCore])].join(',')
  if (allGroups !== '') options.push('--groups', allGroups)
  if (shell === undefined) options.push('--shell', '/bin/bash')
  // The rule comes first: once the user exists, a later run adds nothing.
  return [sudoRule(user), { ...step, arguments: [...options, user] }]
}

/** sudo skips files with a dot in their name. */
const sudoRule = (user: string) =>
  ({
    kind: 'write-file',
    path: `/etc/sudoers.d/cloudinit-${user.replaceAll('.', '%')}`,
    text: `"${user}" ALL=(ALL:ALL) NOPASSWD: ALL\n`,
    mode: 0o440,
  }) as const

function missingRightsOfCore({ users, groups, hasSudo }: ImplicitStepsInput): ImplicitSteps['warnings'] {
  const missing = users.has('core') ? coreGroups.filter((group) => groups.get(group)?.includes('core') === false) : []
  const { path, text } = sudoRule('core')
  const grant = [`usermod -aG ${missing.join(',')} core`]
  if (missing.includes('sudo')) grant.push(`echo '${text.trim()}' | install -D -m 0440 /dev/stdin ${path}`)
  return [
    ...(missing.length === 0
      ? []
      : [
          {
            message: `the user core exists, but is not in these groups: ${missing.join(', ')}`,
            remedy: grant.join(' && '),
          },
        ]),
    ...(hasSudo
      ? []
      : [{ message: 'the user core cannot become root: sudo is not installed', remedy: 'apt-get install sudo' }]),
  ]
}

/**
 * Merges all steps that add SSH keys for the user `core` under one label into a single step, placed after the user is
 * created. A step replaces the `authorized_keys` lines with its label, so two steps would undo each other on every run.
 */
function joinKeysOfCore(
  steps: readonly ProvisioningStep[],
  label: string,
  fromPlatform: readonly string[],
): readonly ProvisioningStep[] {
  const others: ProvisioningStep[] = []
  const keys: string[] = []
  for (const step of steps) {
    if (step.kind === 'authorize-keys' && step.user === 'core' && step.label === label) keys.push(...step.keys)
    else others.push(step)
  }
  keys.push(...fromPlatform.map((key) => key.trim()))
  if (keys.length === 0) return steps
  const whenAdded = others.findIndex((step) => step.kind === 'add-user' && step.user === 'core') + 1
  return others.toSpliced(whenAdded, 0, { kind: 'authorize-keys', user: 'core', label, keys: [...new Set(keys)] })
}

const needsCore = (step: ProvisioningStep): boolean =>
  step.kind === 'write-file'
    ? /^core(?::|$)|:core$/.test(step.owner ?? '') ||
      step.path.startsWith('/home/core/') ||
      (step.path.includes('/systemd/') && /^[ \t]*(?:Socket)?(?:User|Group)[ \t]*=[ \t]*core[ \t]*$/m.test(step.text))
    : (step.kind === 'authorize-keys' || step.kind === 'import-keys') && step.user === 'core'

const addCore: AddUser = { kind: 'add-user', user: 'core', arguments: ['--password', '*', '--create-home', 'core'] }
