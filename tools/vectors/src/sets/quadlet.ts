/** Recorded from podman 5.8's generator: a root with Quadlet files → the services it writes, and what it refuses. */

import { type QuadletFile, type QuadletProblem, translateQuadlet } from '@cluster/unit-file'
import type { QuadletErrorKind } from '@cluster/unit-file/internal'
import { differences } from '../differences.ts'
import { objectIn, objectsIn, type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import type { Difference, VectorSet } from '../vector-set.ts'

/** Compares each case with its `expected` result or, if it has one per podman release, with the newest. */
export const quadlet: VectorSet = {
  name: 'quadlet',
  cases: (folder) =>
    recordedFiles(folder, ['files']).flatMap(({ file, cases }) =>
      cases.map((recorded) => ({
        name: `${file}: ${textIn(recorded, 'name')}`,
        run: () =>
          compare(recorded, recorded['expected'] === undefined ? newest(recorded) : objectIn(recorded, 'expected')),
      })),
    ),
  notes: () => [
    'not compared: SourcePath= and network-online.target, which are for one machine, and the links of [Install]',
  ],
}

const newest = (recorded: RecordedCase): RecordedCase => {
  const since = objectIn(recorded, 'since')
  return objectIn(since, Object.keys(since).at(-1) ?? '')
}

function compare(recorded: RecordedCase, expected: RecordedCase): readonly Difference[] {
  const root = rootOf(recorded)
  const { PODMAN: podman } = objectIn(recorded, 'environment')
  const { services, problems } = translateQuadlet(searched(recorded, root), {
    podman: typeof podman === 'string' ? podman : undefined,
    hasDevice: (path) => root.some((file) => file.path === path),
  })
  const errors = problems.filter(({ severity }) => severity === 'error')
  const units = objectIn(expected, 'units')
  const names = (all: readonly string[]): RecordedCase => Object.fromEntries(all.map((name) => [name, true]))
  return [
    ...differences(expected['exit'], errors.length === 0 ? 0 : 1, 'exit'),
    ...differences(names(Object.keys(units)), names(services.map(({ name }) => name)), 'names'),
    ...services.flatMap(({ name, text }) =>
      units[name] === undefined ? [] : differences(forAnyMachine(textIn(units, name)), text, `units.${name}`),
    ),
    ...reasonDifferences(expected['messages'], errors),
  ]
}

const forAnyMachine = (text: string): string =>
  text
    .replace(/^SourcePath=.*\n/m, '')
    .replace(/^Wants=(network-online\.target|podman-user-wait-network-online\.service)\nAfter=\1\n/m, '')

/** Maps podman's messages to our error kinds, because the wording differs. */
const reasons: readonly (readonly [RegExp, QuadletErrorKind])[] = [
  [/not a key-value pair|not start with a group/, 'bad-line'],
  [/unsupported key '/, 'unknown-key'],
  [/was not found|does not exist|unable to translate/, 'missing-file'],
  [/mutually exclusive|conflict|deprecated/, 'conflicting-keys'],
  [/no .* key specified|mandatory|without|requires|neither|more .* than subnets/, 'missing-key'],
  [/^converting/, 'bad-value'],
]

function reasonDifferences(messages: unknown, errors: readonly QuadletProblem[]): readonly Difference[] {
  if (errors.length === 0 || !Array.isArray(messages)) return []
  const expected = messages.flatMap((message) => reasons.find(([pattern]) => pattern.test(String(message)))?.[1] ?? [])
  const found = errors.map(({ kind }) => kind)
  return expected.every((kind) => found.includes(kind)) ? [] : [{ at: 'reason', expected, actual: found }]
}

const home = '/home/core/.config/containers/systemd'
const system = '/etc/containers/systemd'

/** All files of the case's root by absolute path, links followed. */
function rootOf(recorded: RecordedCase): readonly QuadletFile[] {
  const base = recorded['scope'] === 'user' ? home : system
  const absolute = (path: string): string => (path.startsWith('/') ? path : `${base}/${path}`)
  const all = objectsIn(recorded, 'files').map((file) => ({ ...file, path: absolute(textIn(file, 'path')) }))
  const plain = all.flatMap((file: RecordedCase) =>
    'text' in file ? [{ path: textIn(file, 'path'), text: textIn(file, 'text') }] : [],
  )
  const linked = all.flatMap((file: RecordedCase) => {
    if (!('link' in file)) return []
    const [path, target] = [textIn(file, 'path'), absolute(textIn(file, 'link'))]
    if (target === '/dev/null') return [{ path, text: '' }]
    return plain
      .filter((one) => one.path === target || one.path.startsWith(`${target}/`))
      .map(({ path: to, text }) => ({ path: `${path}${to.slice(target.length)}`, text }))
  })
  return [...plain, ...linked]
}

/** The files of the folders that podman searches, the most important first. */
function searched(recorded: RecordedCase, root: readonly QuadletFile[]): readonly QuadletFile[] {
  const isUser = recorded['scope'] === 'user'
  const { QUADLET_UNIT_DIRS: given } = objectIn(recorded, 'environment')
  const usual = isUser
    ? ['/run/user/1000/containers/systemd', home, `${system}/users`]
    : ['/run/containers/systemd', system, '/usr/share/containers/systemd']
  const others = isUser ? /\/users\/(?!1000\/)\d+\// : /\/systemd\/users\//
  const depth = ({ path }: QuadletFile): number => path.split('/').length
  return (typeof given === 'string' ? given.split(':') : usual).flatMap((folder) =>
    root
      .filter(({ path }) => path.startsWith(`${folder}/`) && !others.test(path))
      .sort((one, other) => depth(one) - depth(other)),
  )
}
