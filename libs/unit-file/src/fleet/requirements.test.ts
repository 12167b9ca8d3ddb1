import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { knownOptions } from '../syntax/known-options.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { checkRequirements } from './check-requirements.ts'
import { checkStandaloneUnit, checkUnit } from './check-unit.ts'
import { readFleetRequirements } from './fleet-options.ts'
import { readRequirements } from './requirements.ts'

const xFleet = (...pairs: readonly (readonly [string, string])[]): readonly UnitOption[] =>
  pairs.map(([name, value]) => ({ section: 'X-Fleet', name, value }))

describe('readRequirements', () => {
  it('splits every list at blanks, and groups by quotes as systemd does', () => {
    const options = xFleet(
      ['MachineOf', 'a.service b.service'],
      ['Replaces', "'c*'\td\\x2de.service"],
      ['MachineMetadata', '"dc=north east" disk=ssd disk=nvme'],
      ['MachineID', '"abc"'],
    )
    expect(readRequirements('x.service', options)).toEqual({
      machineId: 'abc',
      machineOf: ['a.service', 'b.service'],
      conflicts: [],
      replaces: ['c*', 'd\\x2de.service'],
      metadata: new Map([
        ['dc', ['north east']],
        ['disk', ['nvme', 'ssd']],
      ]),
      global: false,
    })
  })

  it('takes a list over several lines as systemd joins them, comments left out', () => {
    const options = xFleet(['MachineMetadata', 'disk=ssd \\\n  # zone=b \\\n  zone=a'], ['MachineOf', 'a.service \\\n'])
    expect(readRequirements('x.service', options)).toMatchObject({
      machineOf: ['a.service'],
      metadata: new Map([
        ['disk', ['ssd']],
        ['zone', ['a']],
      ]),
    })
  })

  it('is fleet’s own reading by the rules of fleet', () => {
    const options = xFleet(['MachineOf', 'a b'], ['MachineMetadata', 'k=v=w'], ['Conflicts', '"a"\t"b" c'])
    expect(readRequirements('x.service', options, 'fleet')).toEqual(readFleetRequirements('x.service', options))
  })
})

describe('checkRequirements', () => {
  const kinds = (unit: string, options: readonly UnitOption[]): readonly string[] =>
    checkRequirements(unit, options).map(({ kind }) => kind)

  it.each([
    ['metadata with two equal signs', [['MachineMetadata', 'k=v=w']], ['malformed-metadata']],
    ['metadata without a key', [['MachineMetadata', '=v']], ['malformed-metadata']],
    ['an open quote', [['MachineOf', '"a']], ['bad-quoting']],
    ['an unknown key', [['machineid', 'x']], ['unknown-key']],
    [
      'a combination that shows only when expanded',
      [
        ['Global', '%i'],
        ['MachineOf', 'b.service'],
      ],
      ['refused-combination'],
    ],
    [
      'a peer that a glob meets when expanded',
      [
        ['MachineOf', '%p.service'],
        ['Conflicts', 'x.*'],
      ],
      ['refused-combination'],
    ],
    [
      'nothing wrong',
      [
        ['Conflicts', 'x@*'],
        ['MachineMetadata', 'k=v'],
      ],
      [],
    ],
  ] as const)('finds %s', (_, pairs, expected) => expect(kinds('x@true.service', xFleet(...pairs))).toEqual(expected))

  const placementLines = {
    MachineID: 'ffffffff',
    MachineOf: 'a.service',
    Conflicts: 'b.service',
    Replaces: 'c.service',
    MachineMetadata: 'k=v',
    MachineLabel: 'k=v',
    Global: 'true',
    AtMostOne: 'true',
    Replicas: '2',
    Spread: 'zone',
    MaxPer: 'rack=1',
    PlacementPriority: '1',
  }

  it('refuses exactly the pairs of keys that docs/reference/unit-keys.md says cannot be combined', () => {
    const page = readFileSync(new URL('../../../../docs/reference/unit-keys.md', import.meta.url), 'utf8')
    const documented = [...page.matchAll(/^\| `(\w+)=`.*Cannot be combined with ([^|]*)/gm)].flatMap(
      ([, key, others = '']) => Array.from(others.matchAll(/\w+(?==)/g), ([other]) => [key, other].sort().join(' ')),
    )
    const lines = Object.entries(placementLines)
    const refused = lines.flatMap((one, at) =>
      lines.slice(at + 1).flatMap((other) => {
        const findings = checkRequirements('x@.service', xFleet(one, other))
        return findings.some(({ severity }) => severity === 'error') ? [one[0], other[0]].sort().join(' ') : []
      }),
    )
    expect(new Set(refused)).toEqual(new Set(documented))
  })

  it.each([
    ['PAMName', 'login', true],
    ['PAMName', '', false],
    ['ExecStart', '/bin/su nobody -c "/bin/db; echo done"', true],
    ['ExecStart', '-runuser -l db -c /bin/db', true],
    ['ExecStart', '/bin/sh -ec "su db -c /bin/db"', true],
    ['ExecStart', "/bin/sh -c 'cd /; exec /usr/bin/sudo -iu db /bin/db'", true],
    ['ExecStart', '/bin/su db -c "podman run --name db db"', true],
    ['ExecStop', '/bin/sh -c "sync && su db -c /bin/flush"', true],
    ['ExecStart', '/opt/su/db --user su --log sudo.log', false],
    ['ExecStart', '/usr/bin/gosu db /bin/db', false],
    ['ExecStart', '/usr/bin/docker run --name db db sh -c "su db -c /bin/db"', false],
  ])('%s=%s opens a PAM session, which only AtMostOne= refuses: %s', (name, value, isRefused) => {
    const option = { section: 'Service', name, value }
    const findings = checkRequirements('x.service', [option, ...xFleet(['AtMostOne', 'true'])])
    expect(findings).toMatchObject(isRefused ? [{ severity: 'error', option }] : [])
    expect(checkRequirements('x.service', [option, ...xFleet(['AtMostOne', 'false'])])).toEqual([])
  })

  it.each(['su', 'sudo', 'runuser'])('AtMostOne= refuses %s in every command of a service', (program) => {
    const commands = [...(knownOptions.get('Service') ?? [])].filter(([, { type }]) => type === 'command')
    expect(commands).not.toEqual([])
    for (const [name] of commands) {
      const option = { section: 'Service', name, value: `/bin/${program} db /bin/db` }
      const findings = checkRequirements('x.service', [option, ...xFleet(['AtMostOne', 'true'])])
      expect(findings, name).toMatchObject([{ severity: 'error', option }])
    }
  })

  it('returns the offending option itself, and a remedy', () => {
    const options = xFleet(['MachineMetadata', 'a=b'], ['MachineMetadata', '"a=b c" d'])
    const [finding] = checkRequirements('x.service', options)
    expect(finding?.option).toBe(options[1])
    expect(finding).toMatchObject({ severity: 'error', remedy: expect.stringContaining('key=value') })
  })

  it('in a template, skips only the values that depend on the instance', () => {
    const options = xFleet(['MachineMetadata', 'hostname=%i'], ['Global', '%i'], ['MachineOf', 'b.service'])
    expect(checkRequirements('x@.service', options)).toEqual([])
    expect(checkRequirements('x@true.service', options).map(({ kind }) => kind)).toEqual(['refused-combination'])
    expect(kinds('x@.service', xFleet(['MachineMetadata', 'disk']))).toEqual(['malformed-metadata'])
  })

  it.each([
    ['MachineMetadata', 'zone!=b', 'error', '“=” is the only operator'],
    ['MachineMetadata', 'ram>=2048', 'error', '“=” is the only operator'],
    ['MachineMetadata', 'ram>2048', 'error', '“=” is the only operator'],
    ['MachineMetadata', 'zone==a', 'error', '“=” is the only operator'],
    ['MachineMetadata', '!zone=a', 'error', '“=” is the only operator'],
    ['MachineMetadata', 'zone=a,zone=b', 'error', 'separate pairs by blanks: zone=a zone=b'],
    ['MachineMetadata', 'zone=a,b', 'warning', 'write one pair for each allowed value: zone=a zone=b'],
    ['MachineMetadata', 'zone=a||b', 'warning', 'write one pair for each allowed value: zone=a zone=b'],
    ['MachineMetadata', 'zone=eu-*', 'warning', 'patterns and operators are not supported'],
    ['MachineMetadata', 'zone=!a', 'warning', 'patterns and operators are not supported'],
    ['MachineMetadata', 'host=%H', 'warning', 'only %n, %N, %p and %i are replaced'],
    ['MachineOf', 'web@*.service', 'error', 'patterns are not supported here'],
    ['MachineOf', 'db', 'error', 'write db.service'],
    ['MachineOf', 'a.service,b.service', 'error', 'separate names by blanks: a.service b.service'],
    ['Conflicts', 'a@*.service,b@*.service', 'warning', 'separate patterns by blanks'],
    ['Replaces', 'web', 'warning', 'write web.service'],
    ['Global', 'y', 'warning', 'write Global=true'],
    ['MachineID', 'web1', 'warning', 'fleetctl list-machines --full'],
  ] as const)('%s=%s is told as %s, with what the syntax is', (key, value, severity, remedy) => {
    const findings = checkRequirements('x.service', xFleet([key, value]))
    expect(findings).toMatchObject([{ severity, remedy: expect.stringContaining(remedy) }])
  })

  it.each([
    ['MachineMetadata', 'zone=a zone=b "rack=3 left" path=/srv/x~1'],
    ['Conflicts', 'web* [ab].service x\\x2dy.service'],
    ['Global', 'no'],
    ['MachineID', 'ffffffff'],
  ])('says nothing of %s=%s', (key, value) => {
    expect(checkRequirements('x.service', xFleet([key, value]))).toEqual([])
  })
})

it.each([
  ['a.timer', 'OnUnitActiveSec=10', true],
  ['a.timer', 'OnUnitActiveSec=10\n[Unit]\nWants=b.service', true],
  ['a.timer', 'OnUnitActiveSec=10\nOnBootSec=10', false],
  ['a.timer', 'OnUnitActiveSec=10\nUnit=b.service\n[Unit]\nRequires=c.service \\\n  b.service', false],
  ['a.timer', 'OnUnitInactiveSec=10\nOnUnitActiveSec=20\n[Unit]\nAfter=a.service', true],
  ['a.timer', 'OnUnitActiveSec=10\nOnStartupSec=10', false],
  ['a.timer', 'OnUnitActiveSec=10\n[Unit]\nBindsTo=a.service', false],
  ['a@.timer', 'OnUnitActiveSec=10\n[Unit]\nWants=%p@%i.service', false],
  ['a@1.timer', 'OnUnitActiveSec=10\n[Unit]\nWants=%N.service', false],
])('%s with %j has no first run, so that start and the API refuse it: %s', (name, lines, isRefused) => {
  for (const check of [checkUnit, checkStandaloneUnit])
    expect(check(name, [{ path: name, text: `[Timer]\n${lines}\n` }])).toMatchObject(
      isRefused ? { error: { place: { line: 2 }, remedy: 'add OnActiveSec=10 for the first run' } } : { ok: true },
    )
})

it.each([
  ...['a;', 'a &', 'a |', 'a ||', '(', 'if a; then', 'if a; then b; else', 'while a; do'].map(
    (before) => `/bin/sh -c '${before} su db'`,
  ),
  ...['+', '!', '@', ':', '-+'].map((prefix) => `${prefix}/bin/su db`),
  '"/usr/bin/su" db',
  '/bin/sh -c \\\n  "su db"',
])('AtMostOne= refuses the session of ExecStart=%s', (value) => {
  const option = { section: 'Service', name: 'ExecStart', value }
  expect(checkRequirements('x.service', [option, ...xFleet(['AtMostOne', 'yes'])])).toMatchObject([
    { severity: 'error', option },
  ])
})

it.each(['ture', 'y', 'true # the database'])('AtMostOne=%s is refused, and does not count as false', (value) =>
  expect(checkRequirements('x.service', xFleet(['AtMostOne', value]))).toMatchObject([{ severity: 'error' }]),
)

it.each([
  ['X-ConditionMachineID', 'MachineID', 'ffffffff'],
  ['X-ConditionMachineBootID', 'MachineID', 'ffffffff'],
  ['X-ConditionMachineOf', 'MachineOf', 'a.service %p.socket'],
  ['X-ConditionMachineMetadata', 'MachineMetadata', 'a=1 b=2'],
  ['X-Conflicts', 'Conflicts', '"a.service" %p@*'],
])('%s= is read and checked as %s=', (old, key, value) => {
  const meaningOf = (name: string) => [
    readRequirements('x.service', xFleet([name, value])),
    checkRequirements('x.service', xFleet([name, 'wrong'])).map(({ kind }) => kind),
  ]
  expect(meaningOf(old)).toEqual(meaningOf(key))
})
