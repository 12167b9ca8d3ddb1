/** The main flow: parse the flags, fetch the document, plan the steps, apply them. docs/rules/cloud-config.md §1. */

import { existsSync, readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import type { Io } from '@cluster/cli'
import {
  addressEnvVariable,
  addressPlaceholders,
  type CloudConfigFinding,
  listRequirements,
  type MachineAddresses,
  planCloudConfig,
  redactUrls,
  withImplicitSteps,
} from '@cluster/cloud-config'
import { backoffMs, type Clock, messageOf } from '@cluster/prelude'
import { applySteps } from './apply-steps.ts'
import { type CloudinitSettings, help, readFlags } from './flags.ts'
import type { RunProgram } from './host.ts'
import { createHttpGet, type HttpGet } from './http-get.ts'
import { describeMissing, hasProgram } from './missing-requirements.ts'
import type { DataSource, UserData } from './sources.ts'
import { createUnitJobs } from './unit-jobs.ts'
import { version } from './version.ts'
import { obsoleteFiles, recordWrittenFiles } from './written-files.ts'

export type CloudinitInput = {
  readonly io: Io
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly run: RunProgram
  /** Prefix of all file paths; empty for the real root. */
  readonly root: string
}

/** Runs the program and gives its exit code. */
export async function runCloudinit(argv: readonly string[], input: CloudinitInput): Promise<number> {
  const { io, clock, signal } = input
  // Errors name the URLs of documents and keys, which can carry credentials.
  const complain = (line: string): void => io.stderr.write(`${redactUrls(line)}\n`)
  let settings: CloudinitSettings
  try {
    settings = readFlags(argv, () => textOf(`${input.root}/proc/cmdline`))
  } catch (error) {
    complain(`${messageOf(error)}\ncloudinit --help lists all flags`)
    return 2
  }
  const { sources, mode, ignoreFailure } = settings
  if (mode === 'help' || mode === 'version') {
    io.stdout.write(mode === 'help' ? help : `cloudinit ${version}, as coreos-cloudinit v1.14.0\n`)
    return 0
  }
  if (sources.length === 0) {
    complain(
      'Provide at least one of --from-file, --from-url, --from-configdrive, --from-proc-cmdline, --from-*-metadata',
    )
    return 2
  }
  const wrongDocument = ignoreFailure ? 0 : 1
  let found: { readonly source: DataSource; readonly userData: UserData }
  let document: Uint8Array
  const get = createHttpGet(clock, signal)
  try {
    found = await firstAvailableSource(sources, get, clock, signal)
    const { document: bytes } = found.userData
    document = bytes[0] === 0x1f && bytes[1] === 0x8b ? gunzipSync(bytes) : bytes
  } catch (error) {
    complain(`there is no document: ${messageOf(error)}`)
    return wrongDocument
  }
  try {
    return await apply(document, { ...input, ...settings, ...found, get, complain, wrongDocument })
  } catch (error) {
    complain(
      signal.aborted
        ? 'interrupted: run cloudinit again to finish; units that are starting are not stopped'
        : messageOf(error),
    )
    return 1
  }
}

type Applying = CloudinitInput &
  CloudinitSettings & {
    readonly source: DataSource
    readonly userData: UserData
    readonly get: HttpGet
    readonly complain: (line: string) => void
    readonly wrongDocument: number
  }

async function apply(document: Uint8Array, input: Applying): Promise<number> {
  const { io, root, run, get, clock, signal, complain, keyLabel, mode, source, userData, workspace, wrongDocument } =
    input
  const environment = textOf(`${root}/etc/environment`)
  const { stdout: passwd } = await run(['getent', 'passwd'])
  const users = new Set(passwd.split('\n').map((line) => line.slice(0, line.indexOf(':'))))
  const plan = planCloudConfig(document, {
    addresses: addressesOf(userData.addresses, io.env, environment),
    hostname: (await run(['hostname'])).stdout.trim() || undefined,
    users,
    environment,
    updateConfiguration: textOf(`${root}/etc/coreos/update.conf`) || textOf(`${root}/usr/share/coreos/update.conf`),
    keyLabel,
    gunzip: (bytes) => gunzipSync(bytes),
  })
  // A warning that a cloud-config value is ignored becomes an error: the config would be only partly applied.
  const findings = plan.findings.map(
    (found): CloudConfigFinding => (found.losesValue ? { ...found, severity: 'error' } : found),
  )
  if (mode === 'validate') {
    for (const finding of findings) io.stdout.write(`${findingText(finding)}\n`)
    return findings.length === 0 ? 0 : 1
  }
  for (const finding of findings) complain(findingText(finding))
  if (findings.some(({ severity }) => severity === 'error')) {
    complain('nothing was changed: correct the document first')
    return wrongDocument
  }
  // An Ignition config is applied by Ignition, not by this program.
  if (plan.kind === 'ignition') return 0
  const { config } = plan
  // Missing user-data is not an empty config: if the cloud platform has lost it, files of earlier runs are kept.
  const isThere = plan.kind !== 'empty'
  const { steps, warnings } = withImplicitSteps({
    ...{ steps: plan.steps, config, metadata: userData, users, keyLabel },
    groups: parseGroups((await run(['getent', 'group'])).stdout),
    hasSudo: hasProgram(root, 'sudo'),
  })
  for (const { message, remedy } of warnings) complain(`warning: ${message}\n  ${remedy}`)
  const missing = mode === 'dry-run' ? await describeMissing(listRequirements(steps), root, run) : []
  const ownUnit = /([^/\n]+\.service)$/m.exec(textOf(`${root}/proc/self/cgroup`))?.[1]
  using jobs = createUnitJobs({ run, clock, signal, ownUnit, timeoutMs: input.timeoutMs, warn: complain })
  const obsolete = isThere ? await obsoleteFiles({ root, workspace }, source.name, steps) : []
  const { changes, failures } = await applySteps(steps, {
    jobs,
    signal,
    root,
    run,
    get: async (url) => new TextDecoder().decode(await get(url, { isRequired: true })),
    workspace,
    obsolete,
    isDryRun: mode === 'dry-run',
    say: (line) => io.stdout.write(`${line}\n`),
    complain,
  })
  if (changes + failures === 0) io.stdout.write('nothing to change\n')
  if (mode !== 'dry-run' && isThere) await recordWrittenFiles({ root, workspace }, source.name, steps)
  for (const message of missing) complain(message)
  return failures + missing.length === 0 ? 0 : 1
}

/** Parses group(5) into the members of each group. */
const parseGroups = (text: string): ReadonlyMap<string, readonly string[]> =>
  new Map(text.split('\n').map((line) => [line.split(':')[0] ?? '', line.split(':')[3]?.split(',') ?? []]))

/** Formats a validation finding as coreos-cloudinit does, and adds the suggested fix on a second line. */
const findingText = ({ line, severity, message, remedy }: CloudConfigFinding): string =>
  `line ${line}: ${severity}: ${message}\n  ${remedy}`

/**
 * Returns the first available source. Remote sources are retried, because a metadata service may come up after the
 * machine; a missing local file is final.
 */
async function firstAvailableSource(
  sources: readonly DataSource[],
  get: HttpGet,
  clock: Clock,
  signal: AbortSignal,
): Promise<{ readonly source: DataSource; readonly userData: UserData }> {
  const failures = new Map<DataSource, string>()
  for (let retry = 0, waitedMs = 0; ; retry++) {
    const pauseMs = backoffMs({ initialMs: 100, maxMs: 30_000 }, retry)
    for (const source of sources) {
      if (failures.has(source)) continue
      try {
        const userData = await source.fetch(get)
        if (userData !== undefined) return { source, userData }
      } catch (error) {
        signal.throwIfAborted()
        failures.set(source, messageOf(error))
      }
    }
    const mayCome = sources.some((source) => source.isLocal !== true && !failures.has(source))
    if (!mayCome || waitedMs >= 300_000) {
      throw new Error(sources.map((source) => failures.get(source) ?? `${source.name}: not found`).join('; '))
    }
    await clock.sleep(pauseMs, signal)
    signal.throwIfAborted()
    waitedMs += pauseMs
  }
}

/** Precedence of addresses: the platform's metadata, then the process environment, then /etc/environment. */
function addressesOf(platform: MachineAddresses = {}, env: Io['env'], environment: string): MachineAddresses {
  return Object.fromEntries(
    addressPlaceholders.flatMap((name) => {
      const variable = addressEnvVariable(name)
      const [, line] = new RegExp(`^${variable}="?([^"\\n]*)"?$`, 'm').exec(environment) ?? []
      const address = platform[name] || env[variable] || line
      return address === undefined || address === '' ? [] : [[name, address]]
    }),
  )
}

const textOf = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '')
