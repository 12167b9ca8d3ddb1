/** The steps of a cloud-config in the form of the recordings, and the files that they leave. */
import type { ProvisioningStep } from '@cluster/cloud-config'
import { goQuote } from '@cluster/go-text'
import { encodeText } from '@cluster/unit-file/internal'
import { objectsIn, type RecordedCase } from '../recorded-cases.ts'

/** Whether the unit is one of the four services that coreos-cloudinit tries to unmask in every run. */
export const isCoreosService = (unit: string): boolean => /^(etcd2?|fleet|locksmithd)\.service$/.test(unit)

/**
 * @param http path → body, served at http://127.0.0.1/
 */
export function recordedSteps(steps: readonly ProvisioningStep[], http: RecordedCase): readonly RecordedCase[] {
  return steps.flatMap((step, index): readonly RecordedCase[] => {
    switch (step.kind) {
      case 'set-hostname':
        return [{ run: ['hostnamectl', 'set-hostname', step.hostname] }]
      case 'add-user': {
        const next = steps[index + 1]
        const hash = isPasswordOf(next, step.user) ? next.hash : '*'
        return [{ run: ['useradd', ...recordedArguments(step.arguments, hash)] }]
      }
      case 'set-password': {
        const before = steps[index - 1]
        // The original passes the password to useradd.
        if (before?.kind === 'add-user' && before.user === step.user) return []
        return [{ run: ['chpasswd', '-e'], stdin: `${step.user}:${step.hash}` }]
      }
      case 'authorize-keys':
        return [keysWritten(step.user, step.label, step.keys)]
      case 'import-keys': {
        const body = http[new URL(step.url).pathname]
        return typeof body === 'string' ? [keysWritten(step.user, step.label, keysOf(body))] : []
      }
      case 'write-file':
        return [{ write: step.path }]
      case 'mask-unit':
        return [{ mask: step.unit }]
      case 'unmask-unit':
        return isCoreosService(step.unit) ? [] : [{ unmask: step.unit }]
      case 'enable-unit':
        return [{ enable: step.unit, runtime: step.isRuntime }]
      case 'reload-systemd':
        return [{ 'daemon-reload': true }]
      case 'command-unit':
        return [{ [step.command]: step.unit }]
      case 'run-script':
        return [{ write: scriptPath }, { transient: scriptUnit }, { write: unitNamePath }]
      default:
        return step satisfies never
    }
  })
}

const scriptPath = '/var/lib/coreos-cloudinit/scripts/RANDOM'
const unitNamePath = '/var/lib/coreos-cloudinit/scripts/unit-name'
const scriptUnit = 'coreos-cloudinit-RANDOM.service'

const isPasswordOf = (
  step: ProvisioningStep | undefined,
  user: string,
): step is Extract<ProvisioningStep, { kind: 'set-password' }> => step?.kind === 'set-password' && step.user === user

/** Adapts our useradd arguments to coreos-cloudinit's, which passes the password hash and quotes the comment. */
const recordedArguments = (words: readonly string[], hash: string): readonly string[] =>
  words.map((word, index) => {
    if (words[index - 1] === '--password') return hash
    return words[index - 1] === '--comment' ? goQuote(word) : word
  })

const keysWritten = (user: string, label: string, keys: readonly string[]): RecordedCase => ({
  run: ['update-ssh-keys', '-u', user, '-a', label],
  stdin: `${keys.join('\n')}\n`,
})

function keysOf(body: string): readonly string[] {
  const keys: unknown = JSON.parse(body)
  return Array.isArray(keys) ? keys.map(({ key }) => String(key)) : []
}

type MachineFile = {
  readonly text?: string | undefined
  readonly link?: string | undefined
  readonly mode?: string | undefined
  readonly owner?: string | undefined
}

/** The machine's files before the run. */
export function machineFiles(recorded: RecordedCase): ReadonlyMap<string, MachineFile> {
  const files = new Map<string, MachineFile>([
    ['/usr/share/coreos/update.conf', { text: 'GROUP=stable\n', mode: '0644' }],
  ])
  for (const { path, text, link, mode = '0644', removed } of objectsIn(recorded, 'before')) {
    if (removed === true) files.delete(String(path))
    else if (typeof link === 'string') files.set(String(path), { link })
    else if (typeof text === 'string') files.set(String(path), { text, mode: String(mode) })
  }
  return files
}

/** The files that the steps changed, sorted by path. */
export function changedFiles(
  before: ReadonlyMap<string, MachineFile>,
  steps: readonly ProvisioningStep[],
): readonly RecordedCase[] {
  const files = new Map(before)
  for (const step of steps) applyToFiles(step, files)
  const paths = [...new Set([...before.keys(), ...files.keys()])].sort()
  return paths.flatMap((path): readonly RecordedCase[] => {
    const file = files.get(path)
    if (file === undefined) return [{ path, removed: true }]
    if (JSON.stringify(file) === JSON.stringify(before.get(path))) return []
    const { text, ...others } = file
    const isText = text === undefined || !/[\udc80-\udcff]/u.test(text)
    return [
      { path, ...others, ...(isText ? { text } : { textBase64: Buffer.from(encodeText(text)).toString('base64') }) },
    ]
  })
}

function applyToFiles(step: ProvisioningStep, files: Map<string, MachineFile>): void {
  if (step.kind === 'write-file') {
    const { path, text, mode, owner } = step
    files.set(path, { text, mode: `0${mode.toString(8).padStart(3, '0')}`, owner: ownerShown(owner) })
  }
  if (step.kind === 'mask-unit') files.set(step.path, { link: '/dev/null' })
  if (step.kind === 'unmask-unit') {
    const file = files.get(step.path)
    if (file?.link === '/dev/null' || file?.text === '') files.delete(step.path)
  }
  if (step.kind === 'run-script') {
    files.set(scriptPath, { text: step.text, mode: '0744' })
    files.set(unitNamePath, { text: scriptUnit, mode: '0644' })
  }
}

/** The owner as `stat` shows it. Only root, core and etcd exist before the run. */
function ownerShown(owner = ''): string | undefined {
  const [user, group] = owner.split(':').map((name) => (name === '500' ? 'core' : name || 'root'))
  const shown = `${/^(root|core|etcd)$/.test(user ?? '') ? user : 'user1001'}:${group ?? 'root'}`
  return shown === 'root:root' ? undefined : shown
}
