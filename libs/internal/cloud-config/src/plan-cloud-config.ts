/** Turns user-data into the steps that apply it: all of them, or none on an error. docs/rules/cloud-config.md §5.1. */

import { cleanGoPath } from '@cluster/go-text'
import { decodeBytes } from '@cluster/unit-file/internal'
import { addressEnvVariable, type MachineAddresses, substituteAddresses } from './addresses.ts'
import { checkConfig } from './check-config.ts'
import type { CloudConfig, UnitEntry } from './fields.ts'
import { decodeWriteFiles, type Gunzip } from './file-content.ts'
import { type CloudConfigFinding, createFindingReporter, type FindingReporter } from './finding.ts'
import {
  renderEtcEnvironment,
  renderFlannelOptionsEnv,
  renderOemRelease,
  renderUpdateConf,
  secretsFileOf,
  serviceSettings,
} from './generated-files.ts'
import { planUnits } from './plan-units.ts'
import { planUsers } from './plan-users.ts'
import { readConfig } from './read-config.ts'
import { isSecretVariable, mayHoldSecret } from './secrets.ts'
import type { ProvisioningStep, WriteFileStep } from './step.ts'
import { recognizeUserData, type UserDataKind } from './user-data.ts'
import { isYamlNull, readYaml } from './yaml-tree.ts'

/** The facts about the target machine that planning needs. */
export type TargetMachineFacts = {
  /** The values of `$private_ipv4` and the other address variables. */
  readonly addresses?: MachineAddresses | undefined
  readonly hostname?: string | undefined
  /** Names of the users that exist. Default: root and core. */
  readonly users?: Iterable<string> | undefined
  /** The text of /etc/environment. */
  readonly environment?: string | undefined
  /** The text of /etc/coreos/update.conf, or else of /usr/share/coreos/update.conf. */
  readonly updateConfiguration?: string | undefined
  /** The label under which SSH keys are stored. Default: `coreos-cloudinit`. */
  readonly keyLabel?: string | undefined
  /** Unpacks files with `encoding: gzip`: `gunzipSync` of node:zlib. Without it, such a document is refused. */
  readonly gunzip?: Gunzip | undefined
}

/** The result of `planCloudConfig`: the problems of a document, and the steps that apply it. */
export type CloudConfigPlan = {
  readonly kind: UserDataKind
  /** The parsed document, as far as it could be read. */
  readonly config: CloudConfig
  /** Sorted by line. */
  readonly findings: readonly CloudConfigFinding[]
  /** The steps in execution order. Empty if a finding is an error. */
  readonly steps: readonly ProvisioningStep[]
}

/**
 * Validates user-data and plans the steps that apply it. Never throws.
 *
 * @param userData already decompressed: bytes, or text in which U+DC80…U+DCFF stand for bytes that are not UTF-8
 */
export function planCloudConfig(userData: string | Uint8Array, machine: TargetMachineFacts = {}): CloudConfigPlan {
  const { addresses = {} } = machine
  const findings: CloudConfigFinding[] = []
  const report = createFindingReporter(findings)
  const source = typeof userData === 'string' ? userData : decodeBytes(userData)
  const { text, unknown } = substituteAddresses(source, addresses)
  const kind = recognizeUserData(text)
  reportKind(kind, text, report)
  // Report unknown address variables only in a cloud-config: a script may define `$private_ipv4` itself.
  for (const { name, line } of kind === 'cloud-config' ? unknown : []) {
    const remedy = `set ${addressEnvVariable(name)} in /etc/environment, or write \\$${name} to keep the text`
    report.error('unknown-address', line, `the address for $${name} is not known`, remedy)
  }
  const config = kind === 'cloud-config' ? readDocument(text, machine, report) : {}
  findings.sort((one, other) => one.line - other.line)
  const isRefused = kind === 'ignition' || findings.some(({ severity }) => severity === 'error')
  const script: readonly ProvisioningStep[] = kind === 'script' ? [{ kind: 'run-script', text }] : []
  return { kind, config, findings, steps: isRefused ? [] : [...planSteps(config, machine), ...script] }
}

function reportKind(kind: UserDataKind, text: string, report: FindingReporter): void {
  if (kind === 'unrecognized') {
    report.error(kind, 1, 'must be "#cloud-config" or begin with "#!"', 'write #cloud-config as the first line')
  } else if (kind === 'ignition') {
    report.warning(kind, 1, 'this is an Ignition config: nothing of it is applied', 'write a #cloud-config document')
  } else if (kind === 'cloud-config' && !text.startsWith('#')) {
    const message = 'there is text before #cloud-config: other programs refuse the document'
    report.warning('header', 1, message, 'remove blanks, empty lines and the byte order mark in front of it')
  }
}

function readDocument(text: string, { gunzip }: TargetMachineFacts, report: FindingReporter): CloudConfig {
  const tree = readYaml(text)
  if (!tree.ok) {
    const lines = text.split('\n')
    for (const { kind, line, message, remedy } of tree.error) {
      // The parser's message can quote the value, such as a password that begins with `*` or `|`.
      if (kind !== 'too-large' && mayHoldSecret(lines[line - 1] ?? '')) {
        report.error(
          kind,
          line,
          'this line is not valid YAML',
          'check its indentation, and put the value in single quotes',
        )
      } else report.error(kind, line, message, remedy)
    }
    return {}
  }
  const root = tree.value
  if (root === undefined || isYamlNull(root)) return {}
  if (root.kind !== 'map') {
    const remedy = 'write “key: value”, with a space after the colon'
    report.error('no-keys', root.line, 'the document sets nothing: it has no keys', remedy)
    return {}
  }
  const reading = readConfig(root, report)
  checkConfig(reading, report)
  return decodeWriteFiles(reading, gunzip, report)
}

function planSteps(config: CloudConfig, machine: TargetMachineFacts): readonly ProvisioningStep[] {
  const { hostname, coreos = {} } = config
  const { keyLabel = 'coreos-cloudinit', users = ['root', 'core'] } = machine
  const files = planFiles(config, machine)
  const dropIns = serviceSettings(coreos).map(({ unit, dropIn }) => ({
    name: unit,
    runtime: true,
    drop_ins: [{ name: '20-cloudinit.conf', content: dropIn }],
  }))
  return [
    ...(hostname === undefined ? [] : [{ kind: 'set-hostname', hostname } as const]),
    ...planUsers(config, users, keyLabel),
    ...files,
    ...planUnits([...(coreos.units ?? []), ...dropIns, ...updateUnits(coreos.update)], files),
  ]
}

function planFiles(config: CloudConfig, machine: TargetMachineFacts): readonly WriteFileStep[] {
  const { write_files: wanted = [], coreos = {} } = config
  const written = wanted.map(
    (file): WriteFileStep => ({
      ...generated(cleanGoPath(`/${file.path ?? ''}`).replace(/(.)\/$/, '$1'), file.content ?? ''),
      mode: Number.parseInt(file.permissions ?? '644', 8) & 0o777,
      owner: file.owner,
    }),
  )
  const options = renderFlannelOptionsEnv(coreos)
  const isOwnEnvironment = written.some(({ path }) => path === '/etc/environment')
  const environment = isOwnEnvironment
    ? undefined
    : renderEtcEnvironment(machine.addresses ?? {}, machine.environment ?? '')
  return [
    ...written,
    ...(coreos.oem?.id === undefined ? [] : [generated('/etc/oem-release', renderOemRelease(coreos.oem))]),
    ...(coreos.update === undefined
      ? []
      : [
          generatedSettings(
            '/etc/coreos/update.conf',
            renderUpdateConf(coreos.update, machine.updateConfiguration ?? ''),
          ),
        ]),
    ...(config.manage_etc_hosts === undefined
      ? []
      : [generated('/etc/hosts', `127.0.0.1 ${config.hostname ?? machine.hostname ?? 'localhost'}\n`)]),
    ...(options === '' ? [] : [generatedSettings('/run/flannel/options.env', options)]),
    ...serviceSettings(coreos).flatMap(({ unit, secrets }) =>
      secrets === '' ? [] : [{ ...generated(secretsFileOf(unit), secrets), mode: 0o600 }],
    ),
    ...(environment === undefined ? [] : [generated('/etc/environment', environment)]),
  ]
}

const generated = (path: string, text: string): WriteFileStep => ({ kind: 'write-file', path, text, mode: 0o644 })

/** A file of `NAME=value` lines. Only root can read it if one of them is a secret. */
const generatedSettings = (path: string, text: string): WriteFileStep => ({
  ...generated(path, text),
  mode: text.split('\n').some(isSecretVariable) ? 0o600 : 0o644,
})

/** Restarts or stops the services that read the `update` settings. */
function updateUnits(update: NonNullable<CloudConfig['coreos']>['update'] = {}): readonly UnitEntry[] {
  const { reboot_strategy: strategy, group, server } = update
  const locksmith = { name: 'locksmithd.service', runtime: true }
  return [
    ...(strategy === undefined ? [] : [{ ...locksmith, ...(strategy === 'off' ? stopped : restarted) }]),
    ...(group === undefined && server === undefined ? [] : [{ name: 'update-engine.service', ...restarted }]),
  ]
}

const stopped = { mask: true, command: 'stop' }
const restarted = { command: 'restart' }
