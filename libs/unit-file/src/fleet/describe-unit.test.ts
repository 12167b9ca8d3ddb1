import { expect, it } from 'vitest'
import { describeUnit, type TextTraits } from './describe-unit.ts'
import { isFailureBeforeProgram, isMachineLacking, unitFailureKinds } from './failure-kinds.ts'
import { isLocalFileSystemUnit } from './local-file-system.ts'
import { readOptionsOrEmpty } from './read-options.ts'
import { findRequiredMounts } from './required-mounts.ts'
import { renderProgram } from './service-lines.ts'
import { triggeredUnitName } from './triggered-unit.ts'

const describeText = (text: string) => describeUnit({ name: 'a.service', options: readOptionsOrEmpty(`${text}\n`) })

it.each<[string, string]>([
  ['[Service]\nExecStart=/bin/a', 'server'],
  ['[Service]\nType=oneshot\nType=notify\nExecStart=/bin/a', 'server'],
  ['[Service]\nExecStart=/bin/a\nRemainAfterExit=yes', 'other'],
  ['[Service]\nExecStart=/bin/a\nRemainAfterExit=no', 'server'],
  ['[Service]\nType=oneshot\nExecStart=/bin/a', 'job'],
  ['[Service]\nType=oneshot\nExecStart=/bin/a\nRemainAfterExit=yes', 'job'],
  ['[Service]\nType=oneshot\nExecStart=/bin/up\nExecStop=/bin/down', 'other'],
  ['[X-Container]\nImage=a\n[Service]\nType=oneshot\nExecStart=podman run a build x\nExecStop=podman rm a', 'job'],
  ['[Service]\nType=oneshot\nExecStart=/usr/bin/podman volume create --ignore a', 'resource'],
  ...['network create', 'image pull', 'artifact pull', '--root /b build'].map((verb): [string, string] => [
    `[Service]\nType=oneshot\nExecStart=/usr/bin/podman ${verb} a`,
    'resource',
  ]),
  ['[Timer]\nOnCalendar=daily', 'trigger'],
  ['[Mount]\nWhat=/dev/a', 'other'],
])('the role of %j is %s', (text, role) => expect(describeText(text).role).toBe(role))

it('lists the containers of all start commands', () => {
  const pre = 'ExecStartPre=+docker run --label io.containers.autoupdate=registry init:1'
  expect(describeText(`[Service]\n${pre}\nExecStart=-podman run \\\n --rm db@sha256:00`).containers).toEqual([
    { client: 'docker', image: 'init:1', hasDigest: false, isAutoUpdated: true, privileges: '+' },
    { client: 'podman', image: 'db@sha256:00', hasDigest: true, isAutoUpdated: false, privileges: '' },
  ])
})

it('the instances of a template share their options, but not their data, ports and container names', () => {
  const options = readOptionsOrEmpty('[Service]\nExecStart=docker run -v db-%i:/a -p 808%i:80 --name db-%i db:1\n')
  for (const instance of [1, 2, 1]) {
    expect(describeUnit({ name: `db@${instance}.service`, options })).toMatchObject({
      data: { keys: [`volume:db-${instance}`] },
      publishedPorts: [`808${instance}/tcp`],
      containerNames: [`db-${instance}`],
    })
  }
})

it('a text is described once', () => {
  const options = readOptionsOrEmpty('[Service]\nExecStart=/bin/web %i\n')
  expect(describeUnit({ name: 'web@1.service', options })).toBe(describeUnit({ name: 'web@2.service', options }))
})

it.each([
  ['', true, false],
  ['Type=simple', true, false],
  ['Type=exec', true, false],
  ['Type=idle', true, false],
  ['Type=notify', false, true],
  ['Type=notify-reload', false, true],
  ['Type=forking', false, true],
  ['Type=dbus', false, true],
  ['Type=oneshot\nExecStartPost=/bin/b', false, false],
  ['Type=notify\nTimeoutSec=30', false, false],
  ['Type=notify\nExecStart=\nExecStart=podman run --sdnotify=conmon a', false, false],
])('a service with %j is active before it is ready: %s; is killed if it starts slowly: %s', (lines, ...expected) => {
  const { lacksReadiness, hasDefaultStartTimeout } = describeText(`[Service]\nExecStart=/bin/a\n${lines}`)
  expect([lacksReadiness, hasDefaultStartTimeout]).toEqual(expected)
})

it.each<[string, Partial<TextTraits>]>([
  ['ExecCondition=/bin/b', { hasCondition: true }],
  ['[Unit]\nConditionHost=a', { hasCondition: true }],
  ['[Unit]\nAssertHost=a', { hasCondition: false, restarts: false, canReload: false }],
  ['Restart=on-abort', { restarts: true }],
  ['Restart=no', { restarts: false }],
  ['ExecReload=/bin/b', { canReload: true }],
  ['Type=notify-reload', { canReload: true }],
  ['Type=oneshot', { endsAfterRun: true }],
  ['Type=oneshot\nRemainAfterExit=on', { endsAfterRun: false }],
])('a service with %j has the traits %j', (lines, traits) =>
  expect(describeText(`[Service]\nExecStart=/bin/a\n${lines}`)).toMatchObject(traits),
)

it.each([
  ['+docker run', '+'],
  ['-+docker create', '+'],
  ['!podman run', '!'],
  [':!!nerdctl run', '!!'],
])('the container of "%s" has the privileges %s', (start, privileges) =>
  expect(describeText(`[Service]\nExecStart=${start} db:1`).containers).toMatchObject([{ image: 'db:1', privileges }]),
)

it.each(['registry', 'image'])('podman replaces an image with the auto-update policy %s', (policy) => {
  const { containers } = describeText(`[Service]\nExecStart=podman run --label=io.containers.autoupdate=${policy} a`)
  expect(containers).toMatchObject([{ isAutoUpdated: true }])
})

it.each(['ExecStartPre=-/usr/bin/docker', 'ExecStartPre=+podman', 'ExecStart=podman'])(
  'a restore knows how %s creates a volume',
  (start) =>
    expect(describeText(`[Service]\n${start} volume create --opt o=bind %p-data`).volumeCreations).toEqual([
      {
        volume: 'a-data',
        argv: [expect.stringMatching(/^[\w/]+$/), 'volume', 'create', '--opt', 'o=bind', 'a-data'],
      },
    ]),
)

it.each([
  ['', '', ''],
  ['', 'Global=true', ''],
  ['', 'Sticky=no', ''],
  ['', 'Sticky=yes', 'isBound guardsDowngrade mayStartSlowly'],
  ['StateDirectory=a', 'Sticky=yes', 'isBound guardsDowngrade mayStartSlowly'],
  ['StateDirectory=a', '', 'isBound isUnprotected guardsDowngrade'],
  ['StateDirectory=a', 'Global=true', 'isBound guardsDowngrade mayStartSlowly'],
  ['StateDirectory=a', 'Sticky=no', 'guardsDowngrade'],
  ['StateDirectory=a', 'Sticky=yes\nSticky=no\nGlobal=true', 'guardsDowngrade'],
])('a service with %j and %j has the data policy %j', (data, fleet, rules) => {
  const { policy } = describeText(`[Service]\n${data}\n[X-Fleet]\n${fleet}`).data
  expect(
    Object.entries(policy)
      .flatMap(([rule, holds]) => (holds ? rule : []))
      .join(' '),
  ).toBe(rules)
})

it.each([
  ['a.socket', '[Socket]\nService=b.service', 'b.service'],
  ['a.timer', '[Timer]\nUnit=b.service', 'b.service'],
  ['a@1.path', '[Path]\nUnit=b@%i.service', 'b@1.service'],
  ['a.socket', '[Socket]\nAccept=no', 'a.service'],
  ['a.automount', '[Automount]\nWhere=/a', 'a.mount'],
])('%s with %j is a trigger of %s', (name, text, started) => {
  const options = readOptionsOrEmpty(text)
  expect([describeUnit({ options }).role, triggeredUnitName(name, options)]).toEqual(['trigger', started])
})

it('network file systems are not stopped with the local ones', () => {
  const isLocal = (type: string) => isLocalFileSystemUnit('a.mount', readOptionsOrEmpty(`[Mount]\nType=${type}`))
  const remote =
    'afs ceph cifs davfs gfs gfs2 glusterfs lustre ncp ncpfs nfs nfs4 ocfs2 orangefs pvfs2 smb3 smbfs sshfs'
  const local = ['ext4', 'nfsd', 'zonefs', 'fuse.bindfs']
  expect([...remote.split(' '), 'fuse.sshfs', ...local].filter(isLocal)).toEqual(local)
  expect(isLocalFileSystemUnit('a.automount', [])).toBe(true)
})

it('only these failures show that the program has not run, and so has not written data', () =>
  expect(unitFailureKinds.filter((kind) => isFailureBeforeProgram({ kind }))).toEqual([
    ...['name-taken', 'masked', 'bad-setting', 'unsupported'],
    ...['missing-program', 'missing-directory', 'missing-file', 'missing-user', 'setup', 'resources'],
    ...['condition', 'assertion', 'dependency', 'missing-dependency', 'missing-trigger', 'files', 'image'],
  ]))

it('only these failures let a unit try another machine that may have what is missing', () =>
  expect(unitFailureKinds.filter((kind) => isMachineLacking({ kind }))).toEqual([
    'missing-directory',
    'missing-file',
    'setup',
  ]))

it.each([
  ['[Service]\nExecStartPre=/bin/migrate', true],
  ['[Service]\nEnvironmentFile=/etc/db', true],
  ['[X-Fleet]\nFileSet=1', true],
  ['[Unit]\nX-Build=1', true],
  ['[Unit]\nDescription=a', false],
  ['[X-Fleet]\nMinReadySec=1', false],
])('%j may change the program that runs on the data: %s', (lines, isChanged) => {
  const programOf = (more: string) => renderProgram(readOptionsOrEmpty(`[Service]\nExecStart=/bin/db\n${more}\n`))
  expect(programOf(lines) !== programOf('')).toBe(isChanged)
})

it.each([
  ...['WorkingDirectory', 'RootDirectory', 'RootImage'].map((key) => [`[Service]\n${key}=/srv/a`, 'srv.mount']),
  ...['PathExists', 'PathChanged', 'DirectoryNotEmpty'].map((key) => [`[Path]\n${key}=/srv/a\n${key}=/b`, 'srv.mount']),
  ...['ListenStream', 'ListenFIFO'].map((key) => [`[Socket]\n${key}=/srv/a\n${key}=/b`, 'srv.mount']),
  ['[Automount]\nWhere=/srv/a', 'srv.mount'],
  ['[Unit]\nRequiresMountsFor=/srv/a\nRequiresMountsFor=\nRequiresMountsFor=/b', 'srv.mount'],
  ['[Service]\nStateDirectory=b\nStateDirectory=a', 'var-lib-a.mount'],
  ['[Service]\nCacheDirectory=b a', 'var-cache-a.mount'],
  ['[Service]\nLogsDirectory=a', 'var-log-a.mount'],
  ['[Service]\nRuntimeDirectory=a', 'run-a.mount'],
  ['[Service]\nConfigurationDirectory=a', 'etc-a.mount'],
  ['[Service]\nExecStart=podman run --volume=%S/a:/a db', 'var-lib-a.mount'],
  ['[Service]\nExecStart=podman run --mount type=bind,src=%S/a,dst=/a db', 'var-lib-a.mount'],
])('a unit with %j does not start without %s', (text = '', mount) => {
  const mounts = ['srv', 'var-lib-a', 'var-cache-a', 'var-log-a', 'run-a', 'etc-a'].map((path) => `${path}.mount`)
  expect(findRequiredMounts('a.service', readOptionsOrEmpty(text), mounts)).toEqual([mount])
})
