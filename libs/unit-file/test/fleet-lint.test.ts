/** Tests of the lint rules for units in a cluster. */
import { describe, expect, it } from 'vitest'
import { type LintFile, type LintTargetFacts, lintUnits } from '../src/index.ts'
import { fixUnits } from '../src/internal.ts'

const unit = (path: string, ...lines: readonly string[]): LintFile => ({ path, text: `${lines.join('\n')}\n` })
const service = (path: string, unitLines: readonly string[] = [], fleetLines: readonly string[] = []): LintFile =>
  unit(
    path,
    ...(unitLines.length === 0 ? [] : ['[Unit]', ...unitLines]),
    '[Service]',
    'ExecStart=/bin/sleep 800',
    ...(fleetLines.length === 0 ? [] : ['[X-Fleet]', ...fleetLines]),
  )

const found = (id: string, files: readonly LintFile[], context: LintTargetFacts = {}) =>
  lintUnits(files, context)
    .filter((finding) => finding.id === id)
    .map(
      ({ severity, path, range, message, remedy }) => `${severity} ${path}:${range.start.line} ${message}: ${remedy}`,
    )

const textOf = (files: readonly LintFile[], path: string): unknown => files.find((file) => file.path === path)?.text

describe('dependent units that are not co-located', () => {
  const front = service('front.service', ['Requires=store.service', 'After=store.service'])
  const store = service('store.service')

  it('are reported with the MachineOf= line, which the fix adds', () => {
    expect(found('UF119', [front, store])).toEqual([
      'warning front.service:2 Requires=store.service: fleet may put store.service on another machine, and then ' +
        'front.service does not start: add MachineOf=store.service in [X-Fleet]',
    ])
    const { files } = fixUnits([front, store])
    expect(textOf(files, 'front.service')).toBe(`${front.text}\n[X-Fleet]\nMachineOf=store.service\n`)
    expect(lintUnits(files).filter(({ severity }) => severity !== 'info')).toEqual([])
  })

  it.each([
    ['BindsTo=store.service', 'does not start'],
    ['Requisite=store.service', 'does not start'],
    ['PartOf=store.service', 'stopping it does not stop front.service'],
  ])('%s counts, too', (line, loss) => {
    expect(found('UF119', [service('front.service', [line, 'After=store.service']), store])[0]).toContain(loss)
  })

  it('the unit that a timer, socket or path activates counts too', () => {
    const timer = unit('store.timer', '[Timer]', 'OnCalendar=daily')
    expect(found('UF119', [timer, store])[0]).toContain('store.timer starts store.service')
    const { files } = fixUnits([timer, store])
    expect(textOf(files, 'store.timer')).toContain('[X-Fleet]\nMachineOf=store.service\n')
    expect(lintUnits(files).filter(({ severity }) => severity !== 'info')).toEqual([])
  })

  it('of two mutually dependent units, only one gets MachineOf=', () => {
    const both = [front, service('store.service', ['Requires=front.service'])]
    expect(found('UF119', both)).toHaveLength(1)
    expect(found('UF114', fixUnits(both).files)).toEqual([])
  })

  it.each([
    ['MachineOf= leads from one to the other', ['MachineOf=store.service'], []],
    ['it leads the other way', [], ['MachineOf=front.service']],
    ['both are on one machine by MachineID=', ['MachineID=ffffffff'], ['MachineID=ffffffff']],
    ['the other one is everywhere', [], ['Global=true']],
  ])('nothing is said where %s', (_why, ofFront, ofStore) => {
    const files = [service('front.service', ['Requires=store.service'], ofFront), service('store.service', [], ofStore)]
    expect(found('UF119', files)).toEqual([])
  })

  it('a global unit and one that is on one machine: the remedy is another one', () => {
    const files = [service('front.service', ['Requires=store.service'], ['Global=true']), store]
    expect(found('UF119', files)[0]).toContain('write Global=true in store.service, too')
    expect(fixUnits(files).fixed.map(({ id }) => id)).not.toContain('UF119')
  })

  it('units in the directories of systemd are not checked as cluster units', () => {
    const folder = 'image/usr/lib/systemd/system'
    expect(
      found('UF119', [
        { ...front, path: `${folder}/front.service` },
        { ...store, path: `${folder}/store.service` },
      ]),
    ).toEqual([])
  })
})

describe('templates that are only submitted', () => {
  const app = service('app.service', ['OnFailure=alert@%n.service'])
  const alert = (...fleetLines: readonly string[]) => service('alert@.service', ['Description=Tells of %i'], fleetLines)

  it('OnFailure= of an instance: systemd finds no template on the machine', () => {
    expect(found('UF119', [app, alert()])).toEqual([
      'warning app.service:2 OnFailure=alert@%n.service: fleet puts only loaded instances on machines, not ' +
        'templates; without the template, a failure of app.service starts nothing: add MachineOf=%i to alert@.service, and load its ' +
        'instance: fleetctl load alert@app.service.service',
    ])
    expect(found('UF119', [app, alert('MachineOf=%i')])).toEqual([])
  })

  it('Accept=yes needs a template on the machine, which a cluster does not install', () => {
    const socket = unit('w.socket', '[Socket]', 'ListenStream=7777', 'Accept=yes')
    expect(found('UF119', [socket, service('w@.service', ['Description=%i'])])[0]).toContain('Accept=no')
  })
})

describe('misspelt [X-Fleet] sections', () => {
  it.each(['X-fleet', 'x-fleet', 'X-FLEET', 'XFleet', 'X_Fleet', 'Fleet', 'X-Flet', 'X-Fleet '])('[%s]', (name) => {
    const file = unit('x.service', '[Service]', 'ExecStart=/bin/true', `[${name}]`, 'MachineMetadata=disk=none')
    expect(found('UF006', [file])[0]).toContain(`3 section [${name}] is not [X-Fleet]: nothing in it has an effect`)
    expect(textOf(fixUnits([file]).files, 'x.service')).toContain('\n[X-Fleet]\nMachineMetadata')
  })

  it('requirements in another section are reported and moved', () => {
    const file = unit(
      'x.service',
      '[Service]',
      'ExecStart=/bin/true',
      'MachineOf=db.service',
      '[X-Fleet]',
      'Conflicts=x@*',
    )
    expect(found('UF009', [file])).toEqual([
      'warning x.service:3 MachineOf= has no effect in [Service]: move it to [X-Fleet]',
    ])
    expect(textOf(fixUnits([file]).files, 'x.service')).toContain('[X-Fleet]\nMachineOf=db.service\nConflicts=x@*')
  })

  it('says nothing of sections of other programs', () => {
    expect(found('UF006', [unit('x.service', '[X-Sleep]', 'A=b', '[X-Container]', 'Image=x')])).toEqual([])
  })
})

describe('units that hosts commonly have', () => {
  const socket = unit('docker-tcp.socket', '[Socket]', 'ListenStream=2375', 'Service=docker.service')

  it('are no error: at most a note', () => {
    expect(found('UF102', [socket])).toEqual([
      'info docker-tcp.socket:3 docker-tcp.socket starts docker.service, which is not here: the machine must have it: ' +
        'create docker.service',
    ])
    for (const name of ['containerd', 'nginx', 'postgresql', 'logrotate', 'systemd-tmpfiles-clean']) {
      expect(found('UF102', [unit(`${name}.timer`, '[Timer]', 'OnCalendar=daily')])[0]).toMatch(/^info/)
    }
  })

  it('others are a warning, and an error only where it is known that there is no such unit', () => {
    const timer = unit('backup.timer', '[Timer]', 'OnCalendar=daily')
    expect(found('UF102', [timer])[0]).toMatch(/^warning/)
    expect(found('UF102', [timer], { unitExists: () => false })[0]).toMatch(/^error/)
    expect(found('UF102', [timer], { unitExists: () => true })).toEqual([])
  })
})

it('UF068: Restart=always with a pause is no warning', () => {
  const file = unit('x.service', '[Service]', 'ExecStart=/bin/true', 'Restart=always', 'RestartSec=10', 'User=web')
  expect(lintUnits([file]).map(({ severity }) => severity)).toEqual(['info'])
})

it('requirements in drop-ins are checked too', () => {
  const files = [
    service('app.service', ['Requires=db.service', 'After=db.service']),
    unit('app.service.d/10-place.conf', '[X-Fleet]', 'MachineOf=db.service', 'MachineMetadata=disk'),
    service('db.service'),
  ]
  expect(found('UF119', files)).toEqual([])
  expect(found('UF112', files)[0]).toContain('error app.service.d/10-place.conf:3')
})

describe('UF120: ordering after docker.service', () => {
  const web = (...unitLines: readonly string[]): LintFile =>
    unit('web.service', '[Unit]', 'Description=Web', ...unitLines, '[Service]', 'ExecStart=/usr/bin/docker run web')

  it('a unit that uses docker without After= is reported and fixed', () => {
    expect(found('UF120', [web('Requires=docker.service')])).toEqual([
      'warning web.service:5 nothing orders this unit after docker: it may start too early, and docker may stop first ' +
        'at a shutdown: add After=docker.service to [Unit]',
    ])
    expect(textOf(fixUnits([web()]).files, 'web.service')).toContain('Description=Web\nAfter=docker.service\n[Service]')
  })

  it('a unit ordered before docker is not reported, because After= would form a cycle', () => {
    for (const before of ['docker.service', 'docker.socket', 'containerd.service'])
      expect(found('UF120', [web(`Before=network.target ${before}`)])).toEqual([])
    const docker = unit(
      'docker.service',
      '[Service]',
      'ExecStart=/usr/bin/dockerd',
      'ExecStartPost=/usr/bin/docker info',
    )
    expect(found('UF120', [docker])).toEqual([])
  })

  it('podman needs no After=, and After= counts in any position', () => {
    const dropIn = unit('web.service.d/order.conf', '[Unit]', 'After=docker.service')
    expect(found('UF120', [web(), dropIn])).toEqual([])
    expect(found('UF120', [unit('p.service', '[Service]', 'ExecStart=/usr/bin/podman run web')])).toEqual([])
  })
})

it.each([
  ['ExecStart=systemd-run --scope /bin/db', 1],
  ['ExecStart=-/usr/bin/systemd-run --wait /bin/db', 1],
  ["ExecStartPre=/bin/sh -c 'cd /; exec systemd-run /bin/db'", 1],
  ['ExecStart=/opt/systemd-run/db --log systemd-run.log', 0],
  ['ExecStart=/bin/not-systemd-run', 0],
])('AtMostOne= cannot kill what systemd-run starts: %s', (line, count) => {
  expect(found('UF130', [unit('db.service', '[Service]', line, '[X-Fleet]', 'AtMostOne=true')])).toHaveLength(count)
})

it('StopWhenUnneeded= is reported unless another unit needs the unit', () => {
  const cache = service('cache.service', ['StopWhenUnneeded=yes'])
  expect(found('UF143', [cache])).toEqual([expect.stringContaining('warning cache.service:2 with StopWhenUnneeded=')])
  expect(found('UF143', [cache, service('web.service', ['Wants=cache.service'])])).toEqual([])
})

it.each([
  ['03:00 PST', [expect.stringContaining('warning a.timer:2 systemd knows PST only on a machine in that time zone')]],
  ['daily Europe/Berln', [expect.stringContaining('unknown time zone Europe/Berln')]],
  ['25:00 UTC', [expect.stringContaining('is not a calendar expression')]],
  ['03:00 CET', []],
])('the time zone of OnCalendar=%s is named if it is at fault', (value, expected) => {
  expect(found('UF027', [unit('a.timer', '[Timer]', `OnCalendar=${value}`)])).toEqual(expected)
})

it('UF036: each usual name of a password is reported in Environment=', () => {
  const names = 'DB_PASSWORD PASSWD PASSPHRASE JWT_SECRET api_token APIKEY API_KEY PRIVATE_KEY AWS_ACCESS_KEY'.split(
    ' ',
  )
  const file = unit('a.service', '[Service]', ...names.map((name) => `Environment=${name}=sesame`))
  expect(found('UF036', [file]).map((finding) => finding.split(' ')[2])).toEqual(names)
})
