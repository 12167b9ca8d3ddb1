/**
 * Recorded from coreos-cloudinit 1.14.0: a document and a machine → what was understood, findings, steps and files.
 * The steps are applied to files in memory.
 */
import { createHash } from 'node:crypto'
import { gunzipSync } from 'node:zlib'
import {
  type CloudConfigFinding,
  type CloudConfigPlan,
  planCloudConfig,
  type TargetMachineFacts,
} from '@cluster/cloud-config'
import { encodeText } from '@cluster/unit-file/internal'
import { differences } from '../differences.ts'
import { longTextIn, objectIn, objectsIn, type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import { changedFiles, isCoreosService, machineFiles, recordedSteps } from '../replay/cloud-config-steps.ts'
import type { Difference, VectorSet } from '../vector-set.ts'

export const cloudConfig: VectorSet = {
  name: 'cloud-config',
  cases: (folder) =>
    recordedFiles(folder, ['name', 'expect']).flatMap(({ file, cases }) =>
      cases.map((recorded) => ({ name: `${file}: ${textIn(recorded, 'name')}`, run: () => compare(recorded) })),
    ),
}

function compare(recorded: RecordedCase): readonly Difference[] {
  const expected = objectIn(recorded, 'expect')
  const userData = userDataOf(recorded)
  // Corrupt gzip data cannot be planned, so the recording must be an error.
  if (userData === undefined) return differences(true, Object.hasOwn(expected, 'error'), 'error')
  const plan = planCloudConfig(userData, machineOf(recorded))
  const isRefused = plan.findings.some(({ severity }) => severity === 'error')
  // For these YAML forms, both accepting and refusing are correct.
  if (recorded['npmYaml'] === (isRefused ? 'refuses' : 'accepts')) return []
  // If the machine lacks an address, we report an error and the original substitutes '', so skip comparing `config`.
  const hasAddresses = !plan.findings.some(({ kind }) => kind === 'unknown-address')
  return [
    ...differences(expected['kind'], plan.kind, 'kind'),
    ...(hasAddresses && Object.hasOwn(expected, 'config')
      ? differences(expected['config'], shown(plan.config), 'config')
      : []),
    ...reportDifferences(expected, plan.findings),
    ...(isRefused ? refusalDifferences(expected, plan) : appliedDifferences(recorded, expected, plan)),
  ]
}

function userDataOf(recorded: RecordedCase): string | Uint8Array | undefined {
  if (!Object.hasOwn(recorded, 'userDataBase64')) return longTextIn(recorded, 'userData')
  const bytes = Buffer.from(textIn(recorded, 'userDataBase64'), 'base64')
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) return bytes
  try {
    return gunzipSync(bytes)
  } catch {
    return undefined
  }
}

function machineOf(recorded: RecordedCase): TargetMachineFacts {
  const files = machineFiles(recorded)
  const textOf = (path: string): string | undefined => files.get(path)?.text
  const variables = objectIn(recorded, 'env')
  const address = (name: string): string | undefined => {
    const value = variables[`COREOS_${name}`]
    return typeof value === 'string' ? value : undefined
  }
  const label = /-ssh-key-name=(\S+)/.exec(JSON.stringify(recorded['args'] ?? []))?.[1]?.replace(/\W+$/, '')
  return {
    addresses: {
      public_ipv4: address('PUBLIC_IPV4'),
      private_ipv4: address('PRIVATE_IPV4'),
      public_ipv6: address('PUBLIC_IPV6'),
      private_ipv6: address('PRIVATE_IPV6'),
    },
    hostname: typeof recorded['hostname'] === 'string' ? recorded['hostname'] : 'localhost',
    users: ['root', 'core', 'etcd'],
    environment: textOf('/etc/environment'),
    updateConfiguration: textOf('/etc/coreos/update.conf') ?? textOf('/usr/share/coreos/update.conf'),
    keyLabel: label,
    gunzip: gunzipSync,
  }
}

/** Converts a value to the recorded form: long strings as a hash, bytes as base64, NaN and infinities by name. */
function shown(value: unknown): unknown {
  if (typeof value === 'string') {
    if (/[\udc80-\udcff]/u.test(value)) return { base64: Buffer.from(encodeText(value)).toString('base64') }
    return value.length > 4000
      ? { length: Buffer.byteLength(value), sha256: createHash('sha256').update(value).digest('hex') }
      : value
  }
  if (typeof value === 'number' && !Number.isFinite(value))
    return { number: Number.isNaN(value) ? 'NaN' : value > 0 ? '+Inf' : '-Inf' }
  if (Array.isArray(value)) return value.map(shown)
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, shown(inner)]))
  return value
}

/** Findings that only we have. */
const ownKinds: readonly CloudConfigFinding['kind'][] = [
  ...(['header', 'ignition', 'no-keys', 'duplicate-key', 'unknown-address', 'missing-name', 'invalid-name'] as const),
  ...(['decimal-mode', 'hosts-replaced', 'starts-unconfigured', 'unit', 'unreadable-key', 'unsupported'] as const),
]

/** These messages apply only to Container Linux: on our machines the services exist, and /usr is writable. */
const isOfItsSystem = (message: string): boolean => /no longer shipped|read-only filesystem/.test(message)

/** The original cannot show a key such as `y:`, which it reads as true. */
const isSameMessage = (finding: CloudConfigFinding, message: string): boolean =>
  finding.message === message || (finding.kind === 'unknown-key' && isUnnamed(message))

const isUnnamed = (message: unknown): boolean => String(message).startsWith('unrecognized key "%!s(')

/** Compares validation findings. A recorded line 0 matches any line: the original could not locate the key. */
function reportDifferences(expected: RecordedCase, findings: readonly CloudConfigFinding[]): readonly Difference[] {
  if (!Object.hasOwn(expected, 'report')) return []
  const report = objectsIn(expected, 'report')
    .filter(({ message }) => !isOfItsSystem(String(message)))
    // Messages without a key name go last, because they can match several of our findings.
    .sort((one, other) => Number(isUnnamed(one['message'])) - Number(isUnnamed(other['message'])))
  const hasError = findings.some(({ severity }) => severity === 'error')
  // The original could not parse the document. Its message is specific to its parser, so any error of ours matches.
  if (report.some(({ message }) => String(message).startsWith('incorrect type for ""')))
    return differences(true, hasError, 'report')
  const left = findings.filter(({ kind }) => !ownKinds.includes(kind))
  const missing = report.filter(({ line, kind, message }) => {
    const at = left.findIndex(
      (one) => one.severity === kind && isSameMessage(one, String(message)) && (line === 0 || one.line === line),
    )
    if (at >= 0) left.splice(at, 1)
    return at < 0
  })
  // We report an invalid value before applying, whereas the original reports it while applying.
  const more = left.filter(({ kind }) => !(kind === 'invalid-value' && Object.hasOwn(expected, 'applyError')))
  const texts = more.map(({ line, severity, message }) => ({ kind: severity, line, message }))
  return differences(missing, texts, 'report')
}

/**
 * A refused plan must have no steps. The original must have failed too, unless the error is one that only we report.
 */
function refusalDifferences(expected: RecordedCase, { findings, steps }: CloudConfigPlan): readonly Difference[] {
  const errors = findings.filter(({ severity }) => severity === 'error')
  const isRefusedThere =
    Object.hasOwn(expected, 'error') ||
    Object.hasOwn(expected, 'applyError') ||
    objectsIn(expected, 'report').some(({ kind }) => kind === 'error')
  const ours = errors.filter(({ kind }) => !ownKinds.includes(kind))
  return [...differences([], steps, 'steps'), ...(isRefusedThere ? [] : differences([], ours, 'refused'))]
}

function appliedDifferences(
  recorded: RecordedCase,
  expected: RecordedCase,
  plan: CloudConfigPlan,
): readonly Difference[] {
  if (Object.hasOwn(expected, 'error')) return [{ at: 'error', expected: expected['error'], actual: undefined }]
  const isOnlyRead = !Object.hasOwn(expected, 'steps') || JSON.stringify(recorded['args'])?.includes('-validate')
  if (isOnlyRead) return []
  const steps = recordedSteps(plan.steps, objectIn(recorded, 'http'))
  const wanted = objectsIn(expected, 'steps').filter(({ unmask }) => !isCoreosService(String(unmask)))
  // A step failed during the recording, so the recorded steps must be a prefix of our plan.
  if (Object.hasOwn(expected, 'applyError')) return differences(wanted, steps.slice(0, wanted.length), 'steps')
  return [
    ...differences(wanted, steps, 'steps'),
    ...differences(
      objectsIn(expected, 'files').filter((file) => !Object.hasOwn(file, 'directory')),
      changedFiles(machineFiles(recorded), plan.steps).map((file) => shown(file)),
      'files',
    ),
  ]
}
