// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of unit files
import { ok } from '@cluster/prelude'
import { sampleSize } from '@cluster/testing/support/sample-size'
import { classifyUnitChange, readFleetSettings, readOptionsOrEmpty } from '@cluster/unit-file/internal'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type FileSet, fileSetDirectory } from '../revision.ts'
import { type BuiltRevision, buildRevision, type RevisionSource } from './build-revision.ts'
import { encodeRevision, sha256Hex } from './encoding.ts'
import { createSourceTree } from './source-tree.ts'

type Files = Parameters<typeof createSourceTree>[0]

const service = (fleet = '', lines = ''): string => `[Service]\nExecStart=/bin/serve\n${lines}\n[X-Fleet]\n${fleet}\n`
const container = (lines = ''): string => `[Container]\nImage=docker.io/library/nginx:1\n${lines}\n`
const timer = '[Timer]\nOnCalendar=daily\n'
const job = '[Service]\nType=oneshot\n'

const attempt = (files: Files, more: Partial<RevisionSource> = {}) =>
  buildRevision({ name: 'shop', files: createSourceTree(files), ...more })

function build(files: Files, more?: Partial<RevisionSource>): BuiltRevision {
  const built = attempt(files, more)
  if (!built.ok) throw new Error(JSON.stringify(built.error, undefined, 2))
  return built.value
}

function errorsOf(files: Files, more?: Partial<RevisionSource>): readonly string[] {
  const built = attempt(files, more)
  const errors = built.ok ? [] : built.error.filter(({ severity }) => severity === 'error')
  return errors.map(({ path, line, message }) => `${path}:${line}: ${message}`)
}

const textOf = ({ revision }: BuiltRevision, unit: string): string =>
  revision.groups.find(({ name }) => name === unit)?.text ?? ''

/** The lines of each unit whose key matches, joined by blanks. */
const linesOf = ({ revision }: BuiltRevision, keys: string): Readonly<Record<string, string>> =>
  Object.fromEntries(
    revision.groups.map(({ name, text }) => [name, text.match(new RegExp(`^(?:${keys})=.*$`, 'gm'))?.join(' ') ?? '']),
  )

const fileSetHashOf = (built: BuiltRevision, unit: string): string =>
  /^FileSet=(.*)$/m.exec(textOf(built, unit))?.[1] ?? ''

const fileSetOf = (built: BuiltRevision, unit: string): FileSet =>
  JSON.parse(new TextDecoder().decode(built.blobs.get(fileSetHashOf(built, unit))))

const clusterOf = ({ revision }: BuiltRevision) =>
  new Map(revision.groups.map(({ name, text }) => [name, readOptionsOrEmpty(text)]))

const file = (text: string, more: { readonly isExecutable?: true; readonly privateAt?: string }) =>
  ({ kind: 'file', sizeBytes: text.length, read: () => ok(new TextEncoder().encode(text)), ...more }) as const

it('a container is tied to the .volume file of a volume that it names', () => {
  const built = build({
    'a.container': container('Volume=big:/data\n[X-Fleet]\nStartAfter=b.service'),
    'b.container': container(),
    'big.volume': '[Volume]\nVolumeName=big\n',
  })
  expect(built.revision.groups.find(({ name }) => name === 'a.service')?.text).toContain('MachineOf=')
})

describe('defaults', () => {
  const keys = 'MaxUnavailable|MaxSurge|AutoRollback|Recover|Sticky|Spread'

  it.each(['Requires', 'BindsTo'])('give no spare to a template with %s= on an instance of its own number', (key) => {
    const built = build({
      'web@.service': `[Unit]\n${key}=side@%i.service\n${service('Replicas=2\nPort=auto')}`,
      'side@.service': service('Replicas=2\nMachineOf=web@%i.service'),
    })
    expect(linesOf(built, 'MaxSurge')).toEqual({ 'web@.service': '', 'side@.service': '' })
  })

  it.each([
    [
      'web@.service',
      service('Replicas=3\nPort=auto'),
      'MaxUnavailable=1 MaxSurge=50% AutoRollback=yes Recover=move Spread=machine',
    ],
    ['web@.service', service('Replicas=3'), 'MaxUnavailable=1 AutoRollback=yes Recover=move Spread=machine'],
    [
      'web@.service',
      service('Replicas=3\nPort=80\nAtMostOne=true'),
      'MaxUnavailable=1 AutoRollback=yes Recover=move Spread=machine',
    ],
    [
      'db@.service',
      service('Replicas=3\nPort=80', 'StateDirectory=db-%i'),
      'Sticky=true MaxUnavailable=1 AutoRollback=no Recover=on-failure Spread=machine',
    ],
    [
      'db.service',
      service('Sticky=no', 'StateDirectory=db'),
      'Sticky=no MaxUnavailable=1 AutoRollback=no Recover=move Spread=machine',
    ],
    [
      'log.service',
      service('Global=true', 'StateDirectory=log'),
      'MaxUnavailable=1 AutoRollback=no Recover=on-failure',
    ],
    ['edge.service', service('Global=true'), 'MaxUnavailable=1 AutoRollback=yes Recover=restart'],
    [
      'db.service',
      service('Sticky=yes\nMaxUnavailable=1\nAutoRollback=no\nRecover=restart', 'StateDirectory=db'),
      'Sticky=yes MaxUnavailable=1 AutoRollback=no Recover=restart Spread=machine',
    ],
    [
      'own.service',
      service('MaxUnavailable=50%\nRecover=no\nSpread=zone\nAutoRollback=no'),
      'MaxUnavailable=50% Recover=no Spread=zone AutoRollback=no',
    ],
  ])('are written into the text of %s (%#)', (name, text, lines) => {
    expect(linesOf(build({ [name]: text }), keys)).toEqual({ [name]: lines })
  })

  it.each([
    ['PublishPort=8080:80', 'Port=8080'],
    ['PublishPort=53:53/udp\nPublishPort=53:53\nPublishPort=80', 'Port=53/udp Port=tcp53:53'],
    ['PublishPort=${PORT}:80', 'Port=auto'],
    ['PublishPort=${PORT_ADMIN}:81\nPublishPort=${PORT}:80', 'Port=auto Port=admin:auto'],
    ['PublishPort=${PORT}:80\n[X-Fleet]\nPort=http:auto', 'Port=http:auto'],
    ['PublishPort=8080:80\n[X-Fleet]\nHealthCheck=http /up', 'HealthCheck=http /up Port=8080'],
    ['PublishPort=8080:80\n[X-Fleet]\nPort=', 'Port='],
    ['PublishPort=127.0.0.1:8080:80', 'Port=8080 HealthCheck=none'],
    ['HealthCmd=curl -f localhost', 'HealthCheck=exec /usr/bin/podman healthcheck run systemd-%N'],
    ['HealthCmd=none', ''],
    ['HealthCmd=check\n[X-Fleet]\nHealthCheck=none', 'HealthCheck=none'],
    [
      'HealthCmd=check\nContainerName=own\nPublishPort=80:80',
      'Port=80 HealthCheck=exec /usr/bin/podman healthcheck run own',
    ],
    [`HealthCmd=check\nPublishPort=80:80\n${job}`, 'Port=80 HealthCheck=none'],
    ['PublishPort=0.0.0.0:8080:80', 'Port=8080'],
    ['PublishPort=127.0.0.1:81:81\nPublishPort=80:80', 'Port=80 Port=tcp81:81'],
    ['PublishPort=${PORT}:53/udp', 'Port=auto/udp'],
  ])('come from %j of a container', (lines, expected) => {
    expect(linesOf(build({ 'web.container': container(lines) }), 'Port|HealthCheck')).toEqual({
      'web.service': expected,
    })
  })

  it.each([
    ['web.pod', '[Pod]', { 'web-pod.service': 'Port=8080 HealthCheck=none' }],
    ['web.kube', '[Kube]\nYaml=/a.yaml', { 'web.service': 'Port=8080' }],
  ])('come from PublishPort= of %s', (path, head, expected) =>
    expect(linesOf(build({ [path]: `${head}\nPublishPort=8080:80\n` }), 'Port|HealthCheck')).toMatchObject(expected),
  )
})

describe('groups', () => {
  it('keeps the count out of the text, so that scaling restarts nothing', () => {
    const [three, five] = [3, 5].map(
      (count) => build({ 'web@.service': service(`Replicas=${count}`) }).revision.groups[0],
    )
    expect(five).toEqual({ ...three, replicas: 5 })
  })

  it('takes instances from links, files and drop-ins', () => {
    const template = service('Replicas=2')
    const built = build({
      'web@.service': template,
      'web@.service.d/10.conf': '[Service]\nNice=1\n',
      'web@eu.service': template,
      'web@us.service': service('MachineMetadata=zone=us'),
      'web@2.service.d/20.conf': '[Service]\nNice=2\n',
    })
    expect(built.revision.groups).toMatchObject([{ name: 'web@.service', replicas: 2, source: 'web@.service' }])
    expect(built.revision.groups[0]?.instances).toEqual([
      { instance: '2', text: expect.stringContaining('Nice=1\nNice=2\n') },
      { instance: 'eu' },
      { instance: 'us', text: expect.stringContaining('zone=us') },
    ])
  })

  it('gives a sidekick the instances of its peer, and warns of a template without any', () => {
    const built = build({
      'web@.service': service('Replicas=2'),
      'side@.service': service('MachineOf=web@%i.service'),
      'idle@.service': service(),
    })
    expect(built.revision.groups.map(({ replicas }) => replicas)).toEqual([undefined, 2, 2])
    expect(built.warnings.map(({ message }) => message)).toContain('idle@.service has no instances, so it does not run')
  })

  it('loads what a timer starts and jobs that nothing wants, and launches hooks', () => {
    const built = build({
      'web.container': container('[X-Fleet]\nStartAfter=migrate.service'),
      'migrate.container': container(job),
      'backup.container': container(job),
      'backup.timer': timer,
      'wipe.container': container(job),
    })
    const loaded = built.revision.groups.filter(({ targetState }) => targetState === 'loaded')
    expect(loaded.map(({ name }) => name)).toEqual(['backup.service', 'wipe.service'])
    expect(built.warnings).toMatchObject([{ path: 'wipe.container', remedy: 'to run it: fleetctl start wipe.service' }])
  })

  it.each<[string, Files, string]>([
    ['a socket starts', { 'a.socket': '[Socket]\nListenStream=80\n' }, ''],
    ['a path starts', { 'a.path': '[Path]\nPathExists=/a\n' }, ''],
    ['OnFailure= starts', { 'b.container': container('[Unit]\nOnFailure=a.service') }, ''],
    ['OnSuccess= starts', { 'b.container': container('[Unit]\nOnSuccess=a.service') }, ''],
    ['is a job', {}, job],
  ])('only loads a container that %s', (_, files, lines) =>
    expect(
      build({ ...files, 'a.container': container(lines) }).revision.groups.find(({ name }) => name === 'a.service')
        ?.targetState,
    ).toBe('loaded'),
  )

  it.each([
    ...['WantedBy', 'RequiredBy', 'UpheldBy'].map((key) => [`[Install]\n${key}=multi-user.target`, '']),
    ...['Wants', 'Requires', 'Requisite', 'BindsTo', 'Upholds'].map((key) => ['', `[Unit]\n${key}=a.service`]),
  ])('launches a job with %j beside a container with %j', (own, other) => {
    const { groups } = build({ 'a.container': container(job + own), 'b.container': container(other) }).revision
    expect(groups.map(({ targetState }) => targetState)).toEqual(['launched', 'launched'])
  })

  it('makes no units of a build context, or of files of other programs with the same suffix', () => {
    const built = build({
      'own.build': '[Build]\nImageTag=localhost/own\nFile=image/Containerfile\nSetWorkingDirectory=file\n',
      'image/Containerfile': 'COPY init.service /etc/systemd/system/',
      'image/init.service': service(),
      'src/meson.build': "project('a')",
      'host/eth0.network': '[Match]\nName=eth0\n',
    })
    expect(built.revision.groups.map(({ name }) => name)).toEqual(['own-build.service'])
  })

  it('takes a single file with what it needs, whatever is wrong with its neighbours', () => {
    const files = {
      'web.container': container(`Volume=a.volume:/a\n${job}`),
      'a.volume': '[Volume]\n',
      'bad.service': 'x',
    }
    const { groups, sources } = build(files, { only: 'web.container' }).revision
    expect(groups.map(({ name, targetState }) => `${name} ${targetState}`)).toEqual([
      'a-volume.service launched',
      'web.service launched',
    ])
    expect(sources.map(({ path }) => path)).toEqual(['a.volume', 'web.container'])
  })
})

describe('placement', () => {
  const keys = 'MachineOf|MachineMetadata|MachineID|Global|Sticky'

  it('keeps Quadlet files together unless they ask for more, and makes the network of a template global', () => {
    const built = build({
      'web@.container': container('Network=n.network\n[X-Fleet]\nReplicas=2\nMachineMetadata=podman=yes'),
      'db.container': container('Network=n.network\nVolume=data.volume:/data\n[X-Fleet]\nMachineMetadata=podman=yes'),
      'cache.container': container('Network=n.network\n[X-Fleet]\nMachineMetadata=podman=yes'),
      'alone.container': container('[X-Fleet]\nStartAfter=db.service'),
      'untied.container': container(),
      'data.volume': '[Volume]\n',
      'n.network': '[Network]\n',
    })
    expect(linesOf(built, keys)).toEqual({
      'alone.service': '',
      'untied.service': 'MachineOf=data-volume.service',
      'shop-data-home.service': 'Sticky=true MachineOf=data-volume.service',
      'cache.service': 'MachineMetadata=podman=yes MachineOf=data-volume.service',
      'data-volume.service': 'MachineMetadata=podman=yes Sticky=true',
      'db.service': 'MachineMetadata=podman=yes MachineOf=data-volume.service Sticky=true',
      'n-network.service': 'Global=true MachineMetadata=podman=yes',
      'web@.service': 'MachineMetadata=podman=yes',
    })
  })

  it.each(['MachineID=12345678', 'MachineMetadata=disk=ssd', 'MachineLabel=disk=ssd'])(
    'applies %s of one file to all files',
    (line) => {
      const built = build({ 'a.container': container(), 'b.container': container(`[X-Fleet]\n${line}`) })
      expect(linesOf(built, `${keys}|MachineLabel`)['a.service']).toBe(line)
    },
  )

  it.each<[string, Files, Record<string, string>]>([
    [
      'a plain unit joins the Quadlet files',
      { 'b.service': service() },
      { 'a.service': '', 'b.service': 'MachineOf=a.service' },
    ],
    [
      'a global unit is placed separately',
      { 'b.container': container('Volume=v.volume:/v:ro\n[X-Fleet]\nGlobal=true'), 'v.volume': '[Volume]\n' },
      { 'a.service': '', 'b.service': 'Global=true', 'v-volume.service': 'Global=true' },
    ],
    [
      'a global unit makes its subdirectory global',
      { 'd/b.container': container('[X-Fleet]\nGlobal=true'), 'd/c.container': container(), 'd/e.service': service() },
      { 'a.service': '', 'b.service': 'Global=true', 'c.service': 'Global=true', 'e.service': 'Global=true' },
    ],
    [
      'a subdirectory keeps its templates and its units with StartAfter=',
      {
        'd/b.container': container('[X-Fleet]\nStartAfter=a.service'),
        'd/c@.container': container('[X-Fleet]\nReplicas=2'),
      },
      { 'a.service': '', 'b.service': '', 'c@.service': 'MachineOf=b.service' },
    ],
    [
      "a template's image is created on every machine",
      {
        'b@.container': '[Container]\nImage=i.image\n[X-Fleet]\nReplicas=2\n',
        'i.image': '[Image]\nImage=docker.io/library/a:1\n',
      },
      { 'a.service': '', 'b@.service': '', 'i-image.service': 'Global=true' },
    ],
    [
      "a template's build runs on every machine",
      {
        'b@.container': '[Container]\nImage=i.build\n[X-Fleet]\nReplicas=2\n',
        'i.build': '[Build]\nImageTag=localhost/i\nFile=/Containerfile\nSetWorkingDirectory=/\n',
      },
      { 'a.service': '', 'b@.service': '', 'i-build.service': 'Global=true' },
    ],
    [
      'a template follows a unit that it requires',
      { 'b@.container': container('[Unit]\nRequires=a.service\n[X-Fleet]\nReplicas=2') },
      { 'a.service': '', 'b@.service': 'MachineOf=a.service' },
    ],
    [
      'Sticky=no in a .volume file releases its container',
      { 'a.container': container('Volume=v.volume:/v'), 'v.volume': '[Volume]\n[X-Fleet]\nSticky=no\n' },
      { 'a.service': 'MachineOf=v-volume.service Sticky=no', 'v-volume.service': 'Sticky=no' },
    ],
  ])('%s', (_, files, expected) =>
    expect(linesOf(build({ 'a.container': container(), ...files }), keys)).toEqual(expected),
  )

  it.each([
    ['MachineMetadata=disk=ssd', 'MachineMetadata=disk=hdd'],
    ['MachineID=11111111', 'MachineID=22222222'],
    ['', 'Conflicts=a.service'],
    ['', 'Conflicts=a*'],
  ])('splits a directory for %j and %j, and says so', (own, line) => {
    const built = build({
      'a.container': container(`[X-Fleet]\n${own}`),
      'b.container': container(`[X-Fleet]\n${line}`),
    })
    expect(linesOf(built, 'MachineOf')).toEqual({ 'a.service': '', 'b.service': '' })
    expect(built.warnings).toMatchObject([{ path: 'b.container' }])
  })

  it('keeps a subdirectory of Quadlet files on one machine, and no other', () => {
    const files = {
      'a/x.container': container(),
      'a/more/y.container': container(),
      'b/p.service': service(),
      'b/q.service': service(),
    }
    expect(linesOf(build(files), keys)).toEqual({
      'p.service': '',
      'q.service': '',
      'x.service': '',
      'y.service': 'MachineOf=x.service',
    })
  })

  it('keeps a timer with its service, also on every machine', () => {
    const built = build({
      'a.service': service('', 'Type=oneshot'),
      'a.timer': `${timer}[X-Fleet]\nMachineMetadata=disk=ssd\n`,
      'b.service': service('Global=true', 'Type=oneshot'),
      'b.timer': timer,
    })
    expect(linesOf(built, keys)).toEqual({
      'a.service': 'MachineMetadata=disk=ssd',
      'a.timer': 'MachineMetadata=disk=ssd MachineOf=a.service',
      'b.service': 'Global=true',
      'b.timer': 'Global=true',
    })
  })

  it('keeps containers with the data that another one writes', () => {
    const built = build({
      'app.container': container('Volume=media:/m\nVolume=./state:/s'),
      'web.container': container('Volume=media:/m:ro'),
      'backup.container': container('Volume=./state:/s:ro'),
      state: { kind: 'directory', names: [] },
    })
    expect(linesOf(built, keys)).toEqual({
      'app.service': 'Sticky=true',
      'shop-data-home.service': 'Sticky=true MachineOf=app.service',
      'backup.service': 'MachineOf=app.service',
      'web.service': 'MachineOf=app.service',
    })
    expect(textOf(built, 'backup.service')).toContain('-v /var/lib/fleet/files/shop/state:/s:ro')
  })

  it('ties pinned containers that write the same data, and leaves the pin to the primary', () => {
    const pin = `MachineID=${'a'.repeat(32)}`
    const pinned = (volume: string) => container(`Volume=${volume}:/s\n[X-Fleet]\n${pin}`)
    const built = build({
      'a.container': pinned('./s'),
      'b.container': pinned('./s'),
      'c.container': pinned('c'),
      's/f': '',
    })
    expect(linesOf(built, 'MachineID|MachineOf')).toMatchObject({
      'a.service': pin,
      'b.service': 'MachineOf=a.service',
      'c.service': pin,
    })
  })

  it('lets a new volume follow the unit that is the primary already', () => {
    const first = { 'db.container': container('Volume=old.volume:/old'), 'old.volume': '[Volume]\n' }
    const second = {
      ...first,
      'db.container': container('Volume=old.volume:/old\nVolume=a.volume:/a'),
      'a.volume': '[Volume]\n',
    }
    const built = build(second, { cluster: clusterOf(build(first)) })
    expect(linesOf(built, 'MachineOf')).toMatchObject({
      'a-volume.service': 'MachineOf=old-volume.service',
      'old-volume.service': '',
    })
    expect(build(second, { cluster: clusterOf(built) }).revision).toEqual(built.revision)
  })

  it('does not let the update of a network, volume or image stop the containers that use it', () => {
    const built = build({
      'web.container': '[Container]\nImage=web.image\nNetwork=back.network\nVolume=data.volume:/data\n',
      'web.image': '[Image]\nImage=docker.io/library/nginx:1\n',
      'back.network': '[Network]\n',
      'data.volume': '[Volume]\n',
    })
    expect(linesOf(built, 'Requires|ExecStartPre')['web.service']).toBe(
      'ExecStartPre=/usr/bin/podman volume exists systemd-data',
    )
    expect(textOf(built, 'web.service')).toMatch(/^Wants=data-volume\.service$/m)
    expect(textOf(built, 'web.service')).toMatch(/^Wants=web-image\.service$/m)
    expect(textOf(built, 'web.service')).toMatch(/^Wants=back-network\.service$/m)
  })

  const withBase = (base: string, web: string, lines = ''): Files => ({
    'web.container': '[Container]\nImage=web.build\n',
    'web/web.build': `[Build]\nImageTag=localhost/web\nSetWorkingDirectory=unit\n${lines}\n`,
    'base/base.build': '[Build]\nImageTag=localhost/base\nSetWorkingDirectory=unit\n',
    'web/Containerfile': web,
    'base/Containerfile': base,
  })

  it.each([
    ['FROM localhost/base', '', true],
    ['FROM \\\n  base:latest AS one', '', true],
    ['FROM a\nCOPY --from=base /a /a', '', true],
    ['FROM a\nRUN --mount=type=bind,from=base,target=/a true', '', true],
    ['ARG B=a\nFROM ${B}', 'BuildArg=B=base', true],
    ['FROM a', 'PodmanArgs=--build-context a=docker-image://localhost/base', true],
    ['FROM base', '[Unit]\nRequires=base-build.service\nAfter=base-build.service', true],
    ['FROM a AS base\nFROM base', '', false],
    ['FROM base', 'PodmanArgs=--build-context base=docker-image://docker.io/library/base', false],
    ['FROM base', 'Pull=always', false],
    ['FROM localhost/web', '', false],
  ])('the build of %j with %j waits for the build "base" and follows it: %s', (web, lines, follows) => {
    const [before, after] = [build(withBase('FROM a', web, lines)), build(withBase('FROM b', web, lines))]
    expect(textOf(before, 'web-build.service').match(/^(?:Wants|After|Requires)=base-build.service$/gm) ?? []).toEqual(
      follows ? ['Wants=base-build.service', 'After=base-build.service'] : [],
    )
    for (const unit of ['web-build.service', 'web.service']) {
      const change = classifyUnitChange(
        readOptionsOrEmpty(textOf(before, unit)),
        readOptionsOrEmpty(textOf(after, unit)),
      )
      expect(change).toBe(follows ? 'restart' : 'none')
    }
  })

  it('refuses builds that start from each other', () =>
    expect(errorsOf(withBase('FROM web', 'FROM base'))).toEqual([
      'base/base.build:1: this build needs its own image, by way of web/web.build',
      'web/web.build:1: this build needs its own image, by way of base/base.build',
    ]))

  it('rolls the containers of a changed build by their own steps', () => {
    const webOf = (containerfile: string, lines = '') =>
      textOf(
        build({
          'web@.container': '[Container]\nImage=web.build\n[X-Fleet]\nReplicas=2\n',
          'web.build': `[Build]\nImageTag=localhost/web\nSetWorkingDirectory=file\nFile=src/Containerfile\n${lines}\n`,
          'src/Containerfile': containerfile,
        }),
        'web@.service',
      )
    const before = webOf('FROM a')
    expect(before.match(/^\w+=web-build\.service$/gm)).toEqual(['Wants=web-build.service', 'After=web-build.service'])
    const changes = [webOf('FROM b'), webOf('FROM a', 'Label=a=b'), webOf('FROM a', '[X-Fleet]\nReadyTimeoutSec=900')]
    expect(changes.map((text) => classifyUnitChange(readOptionsOrEmpty(before), readOptionsOrEmpty(text)))).toEqual([
      'restart',
      'restart',
      'none',
    ])
  })

  it.each([
    ['localhost/web', /^localhost\/web:[\da-f]{12}$/],
    ['registry.example:5000/web', /^registry\.example:5000\/web:[\da-f]{12}$/],
    ['localhost/web:1', /^localhost\/web:1-[\da-f]{12}$/],
  ])('runs the image of ImageTag=%s by a tag that the build of another revision does not move', (tag, form) => {
    const imageOf = (containerfile: string, baseLines = '') => {
      const built = build({
        'web@.container': `[Container]\nImage=web.build\nExec=echo ${tag}\n[X-Fleet]\nReplicas=2\n`,
        'web.build': `[Unit]\nRequires=base-build.service\n[Build]\nImageTag=${tag}\nSetWorkingDirectory=./src\n`,
        'base.build': `[Build]\nImageTag=localhost/base\nFile=/Containerfile\n${baseLines}\n`,
        'src/Containerfile': containerfile,
      })
      const [, image, argument] = /^ExecStart=.* (\S+) echo (\S+)$/m.exec(textOf(built, 'web@.service')) ?? []
      expect([image, argument]).toEqual([expect.stringMatching(form), tag])
      expect(textOf(built, 'web-build.service')).toContain(` --tag ${tag} --tag ${image} `)
      return image
    }
    expect(imageOf('FROM a')).toBe(imageOf('FROM a'))
    expect(new Set([imageOf('FROM a'), imageOf('FROM b'), imageOf('FROM a', 'Label=a=b')]).size).toBe(3)
  })

  describe('a container that names the tag of a build', () => {
    const withImage = (lines: string, path = 'web.container') =>
      build({
        [path]: `[Container]\nImage=${lines}\n[X-Fleet]\n${path.includes('@') ? 'Replicas=2' : ''}\n`,
        'x.build': '[Build]\nImageTag=localhost/x\nImageTag=registry.example/x:1\nFile=/Containerfile\n',
      })

    it.each([
      ['localhost/x', 'web.container'],
      ['localhost/x', 'web@.container'],
      ['localhost/x:latest', 'web.container'],
      ['registry.example/x:1', 'web.container'],
      ['localhost/x\n[Unit]\nWants=x-build.service', 'web.container'],
    ])('follows the build with Image=%j in %s', (lines, path) => {
      const factsOf = (built: BuiltRevision) =>
        built.revision.groups.map(({ text, targetState }) => [
          targetState,
          new Set(text.match(/^(?:Wants|Requires|After|X-Build|MachineOf|Global)=.*|localhost\/x:[\da-f]{12}/gm)),
        ])
      expect(factsOf(withImage(lines, path))).toEqual(factsOf(withImage('x.build', path)))
    })

    it('starts after a build that it requires, and runs its own tag', () => {
      const text = textOf(withImage('localhost/x:latest\n[Unit]\nRequires=x-build.service'), 'web.service')
      expect(text).toMatch(/^After=x-build\.service$/m)
      expect(text).toMatch(/ localhost\/x:[\da-f]{12}$/m)
    })

    it.each(['localhost/x:2', 'docker.io/library/x', 'registry.example/x:1\nPull=always'])(
      'does not follow the build with Image=%j',
      (lines) => expect(textOf(withImage(lines), 'web.service')).not.toContain('X-Build='),
    )
  })

  it.each([
    ['back.network', '[Network]\n'],
    ['data.volume', '[Volume]\n'],
  ])('warns that a change of %s does not reach the machines that have created it', (path, text) => {
    const cluster = clusterOf(build({ [path]: text }))
    expect(build({ [path]: text }, { cluster }).warnings).toEqual([])
    expect(build({ [path]: `${text}Label=a=b\n` }, { cluster }).warnings).toMatchObject([
      { path, message: expect.stringContaining('keeps the old one') },
    ])
  })

  it('lets each instance create its own volume, so that any count works', () => {
    const built = build({
      'db@.container': container('Volume=data@.volume:/data\n[X-Fleet]\nReplicas=2'),
      'data@.volume': '[Volume]\n',
    })
    expect(linesOf(built, 'Requires|ExecStartPre|Sticky')).toEqual({
      'db@.service':
        'ExecStartPre=-/usr/bin/podman volume create systemd-data-%i ExecStartPre=/usr/bin/podman volume exists systemd-data-%i Sticky=true',
    })
  })

  it.each([
    ['its file name', { 'app.container': container('Network=front.network') }],
    ["podman's name", { 'app.container': container('Network=systemd-front') }],
    ['a copy of the file', { 'app.container': container('Network=front.network'), 'front.network': '[Network]\n' }],
  ])('joins the network of another application by %s', (_how, files) => {
    const proxy = build(
      { 'caddy.container': container('Network=front.network'), 'front.network': '[Network]\n' },
      { name: 'proxy' },
    )
    const built = build(files, { cluster: clusterOf(proxy) })
    expect(linesOf(built, 'Requires|Wants|MachineOf')).toEqual({
      'app.service': 'Wants=front-network.service MachineOf=front-network.service',
    })
    expect(textOf(built, 'app.service')).toContain('--network systemd-front ')
  })
})

describe('files', () => {
  const shop = {
    'web.service': service('File=conf conf/.htaccess run.sh', 'ExecStartPre=${FLEET_FILES}/run.sh'),
    'db.service': service(),
    'run.sh': file('echo', { isExecutable: true }),
    'conf/.htaccess': 'a',
    'conf/logo.png': new Uint8Array([0x89, 0, 0xff]),
    'conf/empty': { kind: 'directory', names: [] },
    'conf/avahi.service': '<xml/>',
  } as const

  it('ships bytes, the executable bit and empty directories', () => {
    const built = build(shop)
    expect(fileSetOf(built, 'web.service').files).toEqual([
      { path: 'conf/.htaccess', sha256: expect.any(String) },
      { path: 'conf/avahi.service', sha256: expect.any(String) },
      { path: 'conf/empty' },
      { path: 'conf/logo.png', sha256: sha256Hex(shop['conf/logo.png']) },
      { path: 'run.sh', sha256: expect.any(String), isExecutable: true },
    ])
    expect(built.blobs.get(sha256Hex(shop['conf/logo.png']))).toEqual(shop['conf/logo.png'])
    expect(textOf(built, 'web.service')).toContain(
      `ExecStartPre=${fileSetDirectory(fileSetHashOf(built, 'web.service'))}/run.sh\n`,
    )
  })

  it('changes the text of only the units that name a changed file', () => {
    const [before, after] = [build(shop), build({ ...shop, 'conf/.htaccess': 'b' })]
    expect(textOf(after, 'web.service')).not.toBe(textOf(before, 'web.service'))
    expect(textOf(after, 'db.service')).toBe(textOf(before, 'db.service'))
  })

  it('leaves out what no unit names, and hidden files at the top', () => {
    const more = { 'README.md': 'a', '.git/x.service': 'a', '.env': 'a', id_rsa: file('a', { privateAt: 'id_rsa' }) }
    expect(build({ ...shop, ...more })).toEqual(build(shop))
    const whole = build({ 'a.service': service('File=.'), 'a.js': '', '.git/config': 'a', '.env': 'a' })
    expect(fileSetOf(whole, 'a.service').files.map(({ path }) => path)).toEqual(['a.js'])
  })

  it.each(['', 'app/'])('a build in "%s" gets its .dockerignore', (directory) => {
    const built = build({
      'a.build': `[Build]\nImageTag=localhost/a\nSetWorkingDirectory=./${directory}\n`,
      [`${directory}Dockerfile`]: 'FROM scratch',
      [`${directory}.dockerignore`]: 'log',
    })
    expect(fileSetOf(built, 'a-build.service').files.map(({ path }) => path)).toContain(`${directory}.dockerignore`)
  })

  it.each([
    ['File=Dockerfile\nSetWorkingDirectory=unit', '', '.dockerignore'],
    ['SetWorkingDirectory=unit', '', '.containerignore'],
    ['SetWorkingDirectory=./app', 'app/', '.dockerignore'],
    ['File=Dockerfile\nSetWorkingDirectory=file', '', 'Dockerfile.dockerignore'],
    ['SetWorkingDirectory=unit\nIgnoreFile=patterns', '', 'patterns'],
  ])('a build with %j leaves out what %s%s excludes', (lines, directory, ignoreFile) => {
    const names = ['Dockerfile', 'prod.env', 'node_modules/a.js', 'docs/a', 'docs/keep', 'main.js']
    const files = (patterns: string) => ({
      'a.build': `[Build]\nImageTag=localhost/a\n${lines}\n`,
      ...Object.fromEntries(names.map((name) => [directory + name, name])),
      [directory + ignoreFile]: patterns,
    })
    const shipped = (patterns: string) =>
      fileSetOf(build(files(patterns)), 'a-build.service').files.map(({ path }) => path)
    const expected = (...kept: string[]) => [ignoreFile, 'Dockerfile', ...kept].map((name) => directory + name).sort()
    expect(shipped('*.env\nnode_modules\ndocs\n!docs/keep')).toEqual(expected('docs/keep', 'main.js'))
    expect(shipped('*')).toEqual(expected())
  })

  describe('below a directory that travels', () => {
    const names = [
      '.htpasswd',
      'dump.sql',
      'compose.yaml',
      'docker-compose.prod.yml',
      '.dockerignore',
      '.containerignore',
      'dist/a.js',
      'empty/.gitkeep',
      'node_modules/.bin/a',
      'main.js',
    ]
    const files = {
      '.gitignore': '*.sql\ndist\nnode_modules\n.*ignore',
      ...Object.fromEntries(names.map((name) => [`app/${name}`, name])),
    }
    const pathsOf = (built: BuiltRevision) =>
      fileSetOf(built, 'a.service').files.map(({ path }) => path.slice('app/'.length))

    it.each([
      ['a.service', service('File=app')],
      ['a.container', container('Volume=./app:/app:ro')],
    ])('%s leaves out hidden files, Compose files and what git ignores, except packages', (path, text) => {
      const built = build({ ...files, [path]: text })
      expect(pathsOf(built)).toEqual(['.containerignore', '.dockerignore', 'empty', 'main.js', 'node_modules/.bin/a'])
      expect(built.warnings.map(({ message }) => message)).toContainEqual(
        expect.stringContaining(
          ': app/.htpasswd, app/compose.yaml, app/dist, app/docker-compose.prod.yml, app/dump.sql',
        ),
      )
    })

    it('a path that File= names travels, and has no warning', () => {
      const built = build({
        ...files,
        'a.service': service(
          'File=app app/.htpasswd app/dist app/dump.sql app/compose.yaml app/docker-compose.prod.yml',
        ),
      })
      expect(pathsOf(built)).toEqual(expect.arrayContaining(['.htpasswd', 'dist/a.js']))
      expect(built.warnings.filter(({ message }) => message.includes('not copied'))).toEqual([])
    })

    it('a writable directory is refused rather than copied in part', () =>
      expect(errorsOf({ ...files, 'a.container': container('Volume=./app:/app') })).toEqual([
        expect.stringContaining('app/.htpasswd'),
      ]))
  })

  it('notes the same files for each user of a writable mount, and others after an edit', () => {
    const seedsOf = (index: string) => {
      const built = build({
        'php.container': container('Volume=./site:/site\nUser=1000'),
        'web.container': container('Volume=./site:/www:ro\nEnvironmentFile=web.env'),
        'site/index': index,
        'web.env': 'A=1',
      })
      return ['php.service', 'web.service'].map((name) => /^X-Seed=(\w+) (\w+)$/m.exec(textOf(built, name))?.slice(1))
    }
    const [[php, web], [edited]] = [seedsOf('1'), seedsOf('2')]
    expect([web, edited?.[0]]).toEqual([php, php?.[0]])
    expect(edited?.[1]).not.toBe(php?.[1])
  })

  it('ships the read-only paths of a container, and keeps its writable ones in one place', () => {
    const built = build({
      'app/web.container': container('Volume=./my pages:/www:ro\nEnvironmentFile=../web.env\nVolume=./data:/data'),
      'app/my pages/index.html': 'hello',
      'app/data/settings.ini': 'a=1',
      'web.env': 'A=1',
    })
    const directory = fileSetDirectory(fileSetHashOf(built, 'web.service'))
    const text = textOf(built, 'web.service')
    expect(text).toContain(
      `-v "${directory}/app/my\\x20pages:/www:ro" -v /var/lib/fleet/files/shop/app/data:/data --env-file ${directory}/web.env `,
    )
    expect(text).toContain(
      `ExecStartPre=/bin/sh -e ${directory}/.fleet-seed.sh ${directory.replace(/\w+$/, '.$&.conflicts')}\n`,
    )
    expect(text).toContain('Sticky=true\n')
    expect(fileSetOf(built, 'web.service').files.map(({ path }) => path)).toEqual([
      '.fleet-seed.sh',
      'app/my pages/index.html',
      'web.env',
    ])
  })
})

describe('a path inside a writable mount', () => {
  const site = { 'site/in/Containerfile': 'FROM scratch', 'site/a.env': 'A=1', 'site2/a': '' }
  const withOuter = (outer: string, inner: string): Files => ({
    ...site,
    'a.container': container(outer),
    'b.container': container(inner),
  })

  it.each([
    ['Volume=./site:/s', 'Volume=./site/in:/in', 'site/in lies inside ./site'],
    ['Volume=./site/:/s', 'Volume=./site2/../site/in:/in', 'site/in lies inside ./site'],
    [
      'Mount=type=bind,source=./site,target=/s',
      'Mount=type=bind,src=./site/in,target=/in',
      'site/in lies inside ./site',
    ],
    ['Volume=.:/s', 'Volume=./site:/in', 'site lies inside the whole directory'],
  ])('is refused, because a container could replace it with a link: %s and %s', (outer, inner, message) =>
    expect(errorsOf(withOuter(outer, inner))).toEqual([expect.stringContaining(`b.container:3: ./${message}, `)]),
  )

  it.each([
    ['Volume=./site:/s', 'Volume=./site:/s\nVolume=./site2:/t'],
    ['Volume=./site:/s:ro', 'Volume=./site/in:/in\nEnvironmentFile=site/a.env'],
  ])('is not found in %j and %j', (outer, inner) => expect(errorsOf(withOuter(outer, inner))).toEqual([]))

  it.each([
    ['Volume=./site:/s', 'Volume=./site/in:/in:ro', 'site/in'],
    ['Volume=./site:/s', 'Mount=type=bind,src=./site/in,target=/in,ro', 'site/in'],
    ['Volume=./site:/s', 'EnvironmentFile=site/a.env', 'site/a.env'],
    ['Volume=.:/s', 'Volume=./site:/in:ro', 'site'],
  ])('comes from the submitted files if it is only read: %s and %s', (outer, inner, path) => {
    const built = build({ ...withOuter(outer, inner), 'c.container': container(`${outer}\n${inner}`) })
    for (const unit of ['b.service', 'c.service']) {
      expect(textOf(built, unit)).toContain(`${fileSetDirectory(fileSetHashOf(built, unit))}/${path}`)
      expect(textOf(built, unit)).not.toContain(`/var/lib/fleet/files/shop/${path}`)
    }
  })

  it.each([
    ['Volume=./site:/s', 'Volume=./site/in:/in:ro', 1],
    ['Volume=.:/s', 'Volume=./site:/in:ro', 1],
    ['Volume=./site:/s', 'Volume=./site:/in:ro', 0],
    ['Volume=./site:/s', 'Volume=./site/a.env:/in:ro', 0],
  ])('is warned of if it is a directory that misses the writes: %s and %s', (outer, inner, count) => {
    const { warnings } = build(withOuter(outer, inner))
    expect(warnings.filter(({ message }) => message.includes('not what a container writes'))).toHaveLength(count)
  })

  it('is data if another container writes that same path', () => {
    const built = build(withOuter('Volume=./site:/s', 'Volume=./site:/in:ro'))
    expect(textOf(built, 'b.service')).toContain('/var/lib/fleet/files/shop/site:/in:ro')
  })

  it('is built from the submitted files, which no container can change', () => {
    const built = build({
      ...site,
      'a.container': container('Volume=./site:/s'),
      'b.build': '[Build]\nImageTag=localhost/b\nSetWorkingDirectory=file\nFile=site/in/Containerfile\n',
    })
    expect(textOf(built, 'b-build.service')).not.toContain('/var/lib/fleet/files/shop')
  })
})

describe('refusals', () => {
  const withFile = { 'a.service': service('File=x') }
  const megabyte = (fill: number) => new Uint8Array(2 ** 20).fill(fill)

  it.each<[string, Files, string]>([
    ['a lint error', { 'a.service': service('', 'DynamicUser=maybe') }, 'a.service:3: '],
    [
      'a lint error in a Quadlet file',
      { 'a.container': container('[Service]\nWorkingDirectory=here') },
      'a.container:4: ',
    ],
    [
      'a lint error in a drop-in',
      { 'a.service': service(), 'a.service.d/1.conf': '[X-Fleet]\nSticky=ja\n' },
      'a.service.d/1.conf:2: ',
    ],
    ['a missing file', withFile, 'a.service:5: x is not in the directory'],
    [
      'a missing file of a container',
      { 'a.container': container('EnvironmentFile=a.env') },
      'a.container:3: a.env is not in',
    ],
    [
      'a path outside the directory',
      { 'a.container': container('Volume=../x:/x') },
      'a.container:3: ../x lies outside',
    ],
    [
      'a private key',
      { ...withFile, x: `-----BEGIN EC ${'PRIVATE'} KEY-----\nMHcC\n` },
      'a.service:5: x: it holds a private key',
    ],
    ['a private file', { ...withFile, x: file('a', { privateAt: 'x' }) }, 'a.service:5: x: it is private'],
    [
      'a file above 2 GiB',
      { ...withFile, x: { kind: 'file', sizeBytes: 2 ** 31 + 1, read: () => ok(new Uint8Array()) } },
      'a.service:5: x: it has more than 2 GiB',
    ],
    [
      'too many bytes in files that are named one by one',
      {
        'a.service': service(`File=${Array.from({ length: 17 }, (_, at) => `x${at}`).join(' ')}`),
        ...Object.fromEntries(Array.from({ length: 17 }, (_, at) => [`x${at}`, megabyte(at)])),
      },
      'a.service:5: with x15, the small files (up to 1 MiB each) have more than 16 MiB',
    ],
    [
      'a large file in a writable mount',
      { 'a.container': container('Volume=./data:/data'), 'data/db': new Uint8Array(2 ** 20 + 1) },
      'a.container:3: data/db is too large for a writable volume',
    ],
    [
      'the files variable without files',
      { 'a.service': service('', 'EnvironmentFile=${FLEET_FILES}/x') },
      'a.service:3: ${FLEET_FILES} is used',
    ],
    [
      'a path that is not shipped',
      { 'a.service': service('File=x', 'EnvironmentFile=${FLEET_FILES}/y'), x: '' },
      'a.service:3: ${FLEET_FILES}/y is not among',
    ],
    ['a generated key', { 'a.service': service('RestartGeneration=1') }, 'a.service:5: fleetctl apply writes'],
    [
      'two units of one name',
      { 'a.service': service(), 'b/a.service': service() },
      'b/a.service:1: a.service has the same name',
    ],
    [
      'a global unit that requires a single one',
      { 'a.service': service('Global=true', '[Unit]\nRequires=b.service'), 'b.service': service() },
      'a.service:4: a.service runs on every machine',
    ],
    [
      'a move of a unit with data',
      { 'a.service': service('Recover=move', 'StateDirectory=a') },
      'a.service:5: Recover=move cannot move a sticky unit',
    ],
    [
      'small files above 1 MiB in a writable mount',
      { 'a.container': container('Volume=./d:/d'), 'd/a': 'a'.repeat(2 ** 19), 'd/b': 'b'.repeat(2 ** 19) },
      'a.container:3: the files in the writable volumes of this unit are too large',
    ],
    [
      'an instance with a domain of its own',
      { 'a@.service': service('Port=80\nDomain=a.org'), 'a@1.service': service('Port=80\nDomain=b.org') },
      'a@.service:1: the instances of a@.service all serve the same requests',
    ],
    ['the name of the home unit', { 'shop-data-home.service': service() }, 'shop-data-home.service:1: the name'],
    ['no units', { 'README.md': '' }, ':1: there is no unit file'],
  ])('names the line of %s', (_what, files, start) => {
    expect(errorsOf(files).map((error) => error.slice(0, start.length))).toEqual([start])
  })

  it('finds a cycle of StartAfter= across unit files and Quadlet files', () => {
    const files = {
      'a.service': service('StartAfter=b.service'),
      'b.container': container('[X-Fleet]\nStartAfter=a.service'),
    }
    expect(errorsOf(files)).toEqual([
      expect.stringMatching(/^a.service:5: .*cycle/),
      expect.stringMatching(/^b.container:4: .*cycle/),
    ])
  })

  it('reports all problems at once', () => {
    const files = { 'a.service': service('File=x y', 'DynamicUser=maybe'), 'b.container': container('Imag=x') }
    expect(errorsOf(files, { name: 'my shop' }).map((error) => error.split(': ')[0])).toEqual([
      ':1',
      'a.service:3',
      'a.service:5',
      'a.service:5',
      'b.container:3',
    ])
  })
})

describe('any directory', () => {
  const line = fc.constantFrom(
    ...[
      'Volume=v.volume:/v',
      'Volume=./d:/d',
      'Volume=./d:/d:ro',
      'Network=n.network',
      'PublishPort=80:80',
      'Pod=p.pod',
    ],
    ...['[Unit]\nRequires=a.container\n[Container]', '[Service]\nType=oneshot\n[Container]'],
    ...['Global=true', 'Sticky=no', 'MachineID=12345678', 'Conflicts=x.service', 'File=d'].map(
      (key) => `[X-Fleet]\n${key}\n[Container]`,
    ),
  )
  const text = fc.array(line, { maxLength: 3 }).map((lines) => container(lines.join('\n')))
  const directory = fc
    .record({
      'a.container': fc.constant(container()),
      'b.container': text,
      'c@.container': text,
      'e.container': text,
      'd/1': fc.uint8Array(),
      'd/2': fc.string(),
    })
    .map((files) =>
      Object.entries({ ...files, 'v.volume': '[Volume]\n', 'n.network': '[Network]\n', 'p.pod': '[Pod]\n' }),
    )

  it('gives the same hash, whatever the order of its files', async () => {
    const orders = directory.chain((files) =>
      fc.tuple(fc.constant(files), fc.shuffledSubarray(files, { minLength: files.length })),
    )
    await fc.assert(
      fc.property(orders, (both) => {
        const [one, other] = both.map((files) => {
          const built = attempt(Object.fromEntries(files))
          return built.ok ? sha256Hex(encodeRevision(built.value.revision)) : built.error
        })
        expect(other).toEqual(one)
      }),
      { numRuns: sampleSize(40) },
    )
  })

  it('gives the same revision again once the cluster has its units', async () => {
    await fc.assert(
      fc.property(directory, (entries) => {
        const built = attempt(Object.fromEntries(entries))
        if (built.ok)
          expect(build(Object.fromEntries(entries), { cluster: clusterOf(built.value) }).revision).toEqual(
            built.value.revision,
          )
      }),
      { numRuns: sampleSize(40) },
    )
  })
})

it.each([
  ['a.yaml', 'volumes: [{ name: a, persistentVolumeClaim: { claimName: a } }]', 'Sticky=true'],
  ['/srv/a.yaml', '', 'Sticky=true'],
  ['a.yaml', 'kind: Pod', ''],
])('a .kube file with Yaml=%s and the YAML %j gets %j', (path, yaml, line) => {
  const built = build({ 'a.kube': `[Kube]\nYaml=${path}\n`, 'a.yaml': yaml })
  expect(linesOf(built, 'Sticky')['a.service']).toBe(line)
  expect(built.warnings).toEqual([])
  // The YAML belongs to the revision, and is not seeded as data.
  expect(textOf(built, 'a.service')).not.toContain('/var/lib/fleet/files/shop')
})

it.each([
  ['a.service', service('', 'MemoryLow=100M\nMemoryMax=1G\nCPUQuota=12.5%'), 'Memory=100M CPU=12.5%'],
  ['a.service', service('', 'MemoryLow=10%\nMemoryMax=1G'), 'Memory=1G'],
  ['a.service', service('', 'MemoryMax=1G\nMemoryMax=infinity\nCPUQuota=50%\nCPUQuota='), ''],
  ['a.service', service('Memory=0', 'MemoryMax=1G'), 'Memory=0'],
  // The first of the two lines is the file's own, in [X-Container].
  ['a.container', container('Memory=512mb'), 'Memory=512mb Memory=512M'],
  ['a.service', '[Service]\nExecStart=/usr/bin/docker run -m 1g a\n', 'Memory=1G'],
  ['a.service', '[Service]\nExecStart=/usr/bin/docker run -m 1g a\nMemoryMax=2G\n', 'Memory=2G'],
  ['a.service', service('CPU=10%', 'CPUQuota=50%'), 'CPU=10%'],
  ['a.container', container('Exec=java --memory 1g'), ''],
])('the limits of %s %j imply %j, which restarts nothing', (path, text, needs) => {
  const built = build({ [path]: text })
  expect(linesOf(built, 'Memory|CPU')).toEqual({ 'a.service': needs })
  const options = readOptionsOrEmpty(textOf(built, 'a.service'))
  const withoutNeeds = options.filter(({ section, name }) => section !== 'X-Fleet' || !['Memory', 'CPU'].includes(name))
  expect(['none', 'settings']).toContain(classifyUnitChange(withoutNeeds, options))
})

it.each(['FileSet', 'SecretSet', 'SecretOnly', 'CompanionPorts'])('a unit file may not have its own %s=', (key) =>
  expect(errorsOf({ 'a.service': service(`${key}=${'0'.repeat(64)}`) })).toContain(
    `a.service:5: fleetctl apply writes ${key}= itself`,
  ),
)

it.each<[string, Files]>([
  ['a unit file', { 'a.service': file(service(), { privateAt: 'a.service' }) }],
  ['a directory above a file', { 'a.service': service('File=conf'), 'conf/x': file('a', { privateAt: 'conf' }) }],
  ['a drop-in', { 'a.service': service(), 'a.service.d/1.conf': file('[Unit]', { privateAt: 'a.service.d' }) }],
  ['a Quadlet file', { 'a.container': file(container(), { privateAt: 'a.container' }) }],
  ['an env file', { 'a.container': container('EnvironmentFile=x'), x: file('', { privateAt: 'x' }) }],
  ['a read-only mount', { 'a.container': container('Volume=./x:/x:ro'), x: file('', { privateAt: 'x' }) }],
  ['a file in a writable mount', { 'a.container': container('Volume=./d:/d'), 'd/x': file('a', { privateAt: 'd/x' }) }],
])('%s is refused if it is private', (_, files) =>
  expect(errorsOf(files)).toEqual([expect.stringContaining('is private')]),
)

it('a .git directory is not shipped at any depth', () => {
  const built = build({ 'a.service': service('File=site'), 'site/index.html': 'a', 'site/.git/config': 'token' })
  expect(fileSetOf(built, 'a.service').files.map(({ path }) => path)).toEqual(['site/index.html'])
})

it('a file of exactly 1 MiB is accepted', () =>
  expect(errorsOf({ 'a.service': service('File=x'), x: new Uint8Array(2 ** 20) })).toEqual([]))

it('a template with Sticky=yes gets no spare, rollback or move, also without data that apply can see', () => {
  const built = build({ 'db@.service': service('Replicas=2\nPort=80\nSticky=yes') })
  expect(linesOf(built, 'MaxSurge|AutoRollback|Recover')).toEqual({
    'db@.service': 'AutoRollback=no Recover=on-failure',
  })
})

it('a follower of a unit with data is rolled back, but not moved', () => {
  const built = build({
    'db.service': service('', 'StateDirectory=db'),
    'side.service': service('MachineOf=db.service'),
  })
  expect(linesOf(built, 'AutoRollback|Recover')['side.service']).toBe('AutoRollback=yes Recover=restart')
})

it('an instance with data of its own is sticky, although its template is not', () => {
  const built = build({ 'db@.service': service(), 'db@main.service': service('', 'StateDirectory=db') })
  const text = built.revision.groups[0]?.instances?.[0]?.text
  expect(text?.match(/^(?:Sticky|AutoRollback|Recover)=.*/gm)).toEqual([
    'Sticky=true',
    'AutoRollback=no',
    'Recover=on-failure',
  ])
})

it.each(['Requires', 'Requisite', 'BindsTo', 'OnFailure'])(
  '%s= puts two units on one machine, which needs the ports of both',
  (key) => {
    const built = build({ 'a.service': service('', `[Unit]\n${key}=b.service`), 'b.service': service('Port=53/udp') })
    expect(linesOf(built, 'MachineOf|CompanionPorts')).toEqual({
      'a.service': 'CompanionPorts=53/udp',
      'b.service': 'MachineOf=a.service',
    })
  },
)

it.each([
  ['', 'StateDirectory=db\nType=notify', 'TimeoutStartSec=infinity'],
  ['', 'StateDirectory=db\nExecStartPost=/bin/wait-for-db', 'TimeoutStartSec=infinity'],
  ['', 'StateDirectory=db\nType=notify\nTimeoutStartSec=30', 'TimeoutStartSec=30'],
  ['Recover=restart', 'StateDirectory=db\nType=notify', ''],
  ['', 'StateDirectory=db', ''],
  ['', 'Type=notify', ''],
])("systemd's default deadline does not kill the start of a unit with data: %j, %j", (fleet, lines, expected) => {
  const [group] = build({ 'db.service': service(fleet, lines) }).revision.groups
  expect(group?.text.match(/^TimeoutStartSec=.*/gm)?.join() ?? '').toBe(expected)
})

it.each([
  '[Service]\nRestart=unless-stopped',
  '[Service]\nTimeoutStopSec=soon',
  '[Service]\nMemoryMax=2gigs',
  '[Unit]\nWants=db',
  '[Unit]\nAfter=a.service',
])('%j, which systemd ignores, is only a warning', (lines) => {
  const text = container(lines)
  expect(build({ 'a.container': text }).warnings).toMatchObject([{ path: 'a.container', line: 4 }])
  expect(build({ 'a.service': `[Service]\nExecStart=/bin/a\n${lines}\n` }).warnings).toMatchObject([{ line: 4 }])
})

it.each(['.config/containers/systemd', 'linkding/.config/containers/systemd', '.deploy'])(
  'a directory whose units are in %s is refused with that name',
  (hidden) => {
    const files = { [`${hidden}/a.container`]: container(), '.git/a.service': '', '.cache/x': '', 'README.md': '' }
    expect(errorsOf(files)).toEqual([expect.stringContaining(`in the hidden directory ${hidden}/,`)])
  },
)

describe('specifiers in the path of a file', () => {
  const pathsOf = (built: BuiltRevision, unit: string) => fileSetOf(built, unit).files.map(({ path }) => path)
  const template = container('EnvironmentFile=./%i.env\nPublishPort=${PORT}:80\n[X-Fleet]\nReplicas=2')

  it.each([
    ['web.container', container('EnvironmentFile=./%n.d/env'), 'web.service.d/env'],
    ['web.container', container('Volume=./%N.conf:/a:ro'), 'web.conf'],
    ['web.service', service('File=conf/%p'), 'conf/web'],
  ])('are expanded for %s', (name, text, path) => {
    expect(pathsOf(build({ [name]: text, [path]: '', 'conf/other': '' }), 'web.service')).toEqual([path])
  })

  it('give a template the files of its replicas and of later ones, and no spare', () => {
    const built = build({ 'a@.container': template, '1.env': '', '2.env': '', '7.env': '', 'prod.env': '' })
    expect(pathsOf(built, 'a@.service')).toEqual(['1.env', '2.env', '7.env'])
    expect(textOf(built, 'a@.service')).toContain(`${fileSetDirectory(fileSetHashOf(built, 'a@.service'))}/%i.env`)
    expect(textOf(built, 'a@.service')).not.toContain('MaxSurge')
  })

  it('need the file of each instance', () => {
    const named = container('EnvironmentFile=./%i.env')
    expect(errorsOf({ 'a@.container': template, '1.env': '' })).toEqual([
      'a@.container:3: 2.env is not in the directory',
    ])
    expect(errorsOf({ 'a@.container': named, 'a@eu.container': named, 'eu.env': '' })).toEqual([])
  })

  it('seed a writable mount', () => {
    const built = build({ 'web.container': container('Volume=./%N:/data'), 'web/seed': 'a' })
    expect(Object.values(built.revision.sources).map(({ path }) => path)).toContain('web/seed')
  })
})

it('warns of a shipped program that is not executable', () => {
  const run = { kind: 'file', sizeBytes: 1, read: () => ok(Uint8Array.of(1)), isExecutable: false } as const
  const unit = `[Service]\nExecStart=\${FLEET_FILES}/run\nUser=shop\n[X-Fleet]\nFile=run\n`
  const built = buildRevision({ name: 'shop', files: createSourceTree({ 'a.service': unit, run }) })
  expect(built).toMatchObject({ value: { warnings: [{ path: 'a.service', line: 2, remedy: 'run: chmod +x run' }] } })
})

it.each([
  ['ExecStart=${FLEET_FILES}/run', true],
  ['ExecStart=/bin/sh run\nWorkingDirectory=${FLEET_FILES}', true],
  ['ExecStart=/usr/bin/podman run -v ${FLEET_FILES}/run:/run localhost/a', true],
  ['ExecStart=/usr/bin/podman run -v ${FLEET_FILES}/run:/run:ro localhost/a', false],
  ['ExecStart=/bin/serve --config ${FLEET_FILES}/run', false],
  ['ExecStart=${FLEET_FILES}/run\nUser=root', true],
  ['ExecStart=${FLEET_FILES}/run\nUser=0\nDynamicUser=no\nProtectSystem=full', true],
  ['ExecStart=/bin/serve\nUser=shop\nBindPaths=${FLEET_FILES}/run:/srv', true],
  ['ExecStart=${FLEET_FILES}/run\nDynamicUser=yes', false],
  ['ExecStart=${FLEET_FILES}/run\nStateDirectory=shop', false],
  ['ExecStart=${FLEET_FILES}/run\nReadOnlyPaths=${FLEET_FILES}', false],
])('%j is warned of because it may keep data among its files: %s', (lines, isWarned) => {
  const { warnings } = build({ 'a.service': `[Service]\n${lines}\n[X-Fleet]\nFile=run\n`, run: '' })
  expect(warnings.some(({ message }) => message.includes('can write into'))).toBe(isWarned)
})

it('CreateHostPath= creates its paths before the commands of the unit', () => {
  const built = build({ 'a.service': service('CreateHostPath=/srv/a /srv/b', 'ExecStartPre=/bin/own') })
  expect(linesOf(built, 'ExecStartPre')['a.service']).toMatch(
    /^ExecStartPre=.*\/srv\/a.*\/srv\/b.* ExecStartPre=\/bin\/own$/,
  )
})

it('a file in a writable mount keeps its mode and its owner, but no setuid bit', () => {
  const entry = (mode: number, owner: string) => ({ ...file('a', {}), attributes: { mode, owner } })
  const built = build({
    'a.container': container('Volume=./d:/d'),
    'd/run': entry(0o4750, '999:998'),
    'd/empty': { kind: 'directory', names: [] },
  })
  const script = new TextDecoder().decode(built.blobs.get(fileSetOf(built, 'a.service').files[0]?.sha256 ?? ''))
  expect(script).toContain("'./d/run' 750 999:998\n")
  expect(script).toContain("'./d/empty' 755\n")
})

it.each([
  ['OnUnitActiveSec=10', true],
  ['OnUnitInactiveSec=10\nOnClockChange=yes', true],
  ['OnBootSec=5\nOnCalendar=\nOnUnitActiveSec=10', true],
  ['OnUnitActiveSec=10\nOnActiveSec=10', false],
  ['OnUnitInactiveSec=10\nOnCalendar=daily', false],
  ['OnUnitActiveSec=10\n[Unit]\nWants=a.service', false],
])('a timer with %j has no first run on a new machine, and is refused: %s', (lines, isRefused) => {
  const errors = errorsOf({ 'a.timer': `[Timer]\n${lines}\n`, 'a.service': `${job}ExecStart=/bin/report\n` })
  expect(errors).toEqual(isRefused ? [expect.stringContaining('a.timer never elapses after a move')] : [])
})

it('a unit that the cluster could not stop again is refused', () => {
  expect(errorsOf({ 'a.service': `[Unit]\nRefuseManualStop=yes\n${service()}` })).toEqual([
    expect.stringContaining('a.service:2: RefuseManualStop='),
  ])
})

it.each(['Requires=db-%j.service', 'JoinsNamespaceOf=db-eu.service'])(
  'a unit with %s shares the machine of that unit',
  (line) => {
    const built = build({ 'web-eu.service': `[Unit]\n${line}\n${service()}`, 'db-eu.service': service() })
    expect(Object.values(linesOf(built, 'MachineOf')).filter(Boolean)).toHaveLength(1)
  },
)

describe('a job with RemainAfterExit=', () => {
  const remaining = `${job}RemainAfterExit=yes\nExecStart=/bin/dump\n`

  it.each<Files>([
    { 'a.service': remaining, 'a.timer': timer },
    { 'a.service': remaining, 'b.timer': '[Timer]\nOnActiveSec=1\nOnUnitActiveSec=1h\nUnit=a.service\n' },
    { 'a@.service': remaining, 'a@.timer': `${timer}[X-Fleet]\nReplicas=1\n` },
    { 'a.container': container(`${job}RemainAfterExit=yes`), 'a.timer': timer },
  ])('is refused with a timer that repeats: %j', (files) => {
    expect(errorsOf(files)).toContainEqual(expect.stringContaining('never runs it again'))
  })

  it.each<Files>([
    { 'a.timer': `${timer}OnCalendar=\nOnActiveSec=5\n` },
    { 'a.timer': '[Timer]\nOnCalendar=2040-01-01 03:00 UTC\n' },
    { 'a.timer': timer, 'a.service': `[Unit]\nStopWhenUnneeded=yes\n${remaining}` },
    { 'a.timer': timer, 'b.timer': timer, 'b.service': `${job}ExecStart=/bin/systemctl stop a\n` },
    { 'a.timer': timer, 'b.timer': timer, 'b.service': `[Unit]\nConflicts=a.service\n${job}ExecStart=/bin/true\n` },
  ])('is accepted if it runs once, or is stopped between its runs: %j', (files) => {
    expect(errorsOf({ 'a.service': remaining, ...files })).toEqual([])
  })
})

describe('a mount of the application', () => {
  const mount = (where: string, more = '') => `[Mount]\nWhat=nas:/media\nWhere=${where}\nType=nfs\n${more}`
  const media = { 'var-lib-media.mount': mount('/var/lib/media') }
  const needing = (paths: string) => `[Unit]\nRequiresMountsFor=${paths}\n${service()}`
  const requires = 'Requires=var-lib-media.mount'

  it.each([
    ['a.service', needing('/opt "/var/lib//media/my files"')],
    ['a.service', service('', 'WorkingDirectory=/var/lib/media/')],
    ['a.service', service('', 'StateDirectory=media:link')],
    ['a.service', needing('%S/media')],
    ['a-media.service', service('', 'WorkingDirectory=%S/%j/%H')],
    ['a.container', container('Volume=%S/media/up:/up:ro')],
    ['a.container', container('Mount=type=bind,source=%S/media,destination=/up')],
    ['a.container', container('Volume=/var/lib/media/up:/up:ro')],
    ['var-lib-media-old.mount', mount('/var/lib/media/old')],
    ['srv.mount', '[Mount]\nWhat=/var/lib/media/up\nWhere=/srv\nOptions=bind\n'],
  ])('is required by %s with %j, on one machine', (path, text) => {
    const built = build({ ...media, [path]: text })
    const unit = path.replace('.container', '.service')
    expect(textOf(built, unit)).toContain(`${requires}\nAfter=var-lib-media.mount\n`)
    expect(textOf(built, unit)).toContain('MachineOf=var-lib-media.mount')
  })

  it.each([
    ['a.service', needing('/var/lib/media2 /var/lib')],
    ['a.service', service('', 'WorkingDirectory=-/var/lib/media')],
    ['a.service', service('', 'WorkingDirectory=/var/lib/media\nWorkingDirectory=/opt')],
    ['var-lib-media.automount', '[Automount]\nWhere=/var/lib/media\n'],
  ])('is not required by %s with %j', (path, text) => {
    expect(linesOf(build({ ...media, [path]: text }), 'Requires')).toEqual({ [path]: '', 'var-lib-media.mount': '' })
  })

  it('is left to its automount, which its users require instead', () => {
    const automount = { 'var-lib-media.automount': '[Automount]\nWhere=/var/lib/media\n' }
    const built = build({ ...media, ...automount, 'a.service': needing('/var/lib/media') })
    const mountGroup = built.revision.groups.find(({ name }) => name === 'var-lib-media.mount')
    expect(mountGroup?.targetState).toBe('loaded')
    expect(linesOf(built, 'Requires')['a.service']).toBe('Requires=var-lib-media.automount')
    expect(Object.values(linesOf(built, 'MachineOf')).filter(Boolean)).toHaveLength(2)
  })

  it.each([
    ['%S/%i', '', 1],
    ['%f', '', 1],
    ['%S/%i', 'Requires=var-lib-media.mount', 0],
    ['%S/media/%i', '', 0],
    ['%S/queue-%i', '', 0],
  ])('is warned of if only some instances may need it: %s with %j', (path, line, count) => {
    const text = `[Unit]\n${line}\nRequiresMountsFor=${path}\n${service('Replicas=2')}`
    const { warnings } = build({ ...media, 'a@.service': text })
    expect(warnings.filter(({ message }) => message.includes('may start without'))).toHaveLength(count)
  })

  it('is not required twice', () => {
    const built = build({ ...media, 'a.service': `[Unit]\n${requires}\n${needing('/var/lib/media')}` })
    expect(linesOf(built, 'Requires')['a.service']).toBe(requires)
  })

  it('does not tie its users to one machine if it is global', () => {
    const built = build({
      'var-lib-media.mount': mount('/var/lib/media', '[X-Fleet]\nGlobal=true\n'),
      'a.service': needing('/var/lib/media'),
    })
    expect(linesOf(built, 'Requires|MachineOf')['a.service']).toBe(requires)
  })
})

describe('a socket with Accept=yes', () => {
  const socket = { 'echo.socket': '[Socket]\nListenStream=7000\nAccept=yes\n' }

  it.each([
    ['echo@.service', service(), undefined],
    ['echo@.service', service('Replicas=1'), undefined],
    ['echo@.service', service(), 'echo.socket'],
    ['echo@.container', container(), undefined],
  ])('is refused beside %s with %j (only: %s), and no instances are advised', (path, text, only) => {
    const files = { ...socket, [path]: text }
    expect(errorsOf(files, { only })).toEqual([
      expect.stringContaining('echo.socket:3: Accept=yes needs echo@.service'),
    ])
    expect(JSON.stringify(attempt(files, { only }))).not.toContain('Replicas=1')
  })

  it('is accepted without its template, which the machines may have', () => expect(errorsOf(socket)).toEqual([]))
})

it.each([
  ['[Unit]\nRequisite=side@%i.service', ''],
  ['', 'MachineOf=side@%i.service'],
  ['', 'X-ConditionMachineOf=side@%i.service'],
  ['EnvironmentFile=${FLEET_FILES}/%N.env', 'File=%N.env'],
  ['EnvironmentFile=${FLEET_FILES}/%n.env', 'File=%n.env'],
])('a template with %j and %j gets no spare, which could not start', (lines, fleet) => {
  const built = build({
    'web@.service': service(`Replicas=1\nPort=auto\n${fleet}`, lines),
    'side@.service': service('Replicas=1'),
    'web@1.env': '',
    'web@1.service.env': '',
  })
  expect(textOf(built, 'web@.service')).not.toContain('MaxSurge')
})

describe('two plain units', () => {
  const areTied = (files: Files, more?: Partial<RevisionSource>): boolean =>
    Object.values(linesOf(build(files, more), 'MachineOf')).some(Boolean)
  const mounting = (source: string) => `ExecStartPre=/usr/bin/podman run --rm -v ${source}:/a localhost/a:1`

  it.each([
    ['StateDirectory=shop', 'StateDirectory=shop/uploads', true],
    ['StateDirectory=shop', 'BindPaths=/var/lib/shop', true],
    ['StateDirectory=own shop', mounting('/var/lib/shop/a'), true],
    [mounting('shop'), mounting('shop'), true],
    ['[Unit]\nOnSuccess=b.service', '', true],
    ['StateDirectory=shop', 'StateDirectory=shopping', false],
    ['[Unit]\nWants=b.service', '', false],
  ])('with %j and %j share a machine: %s', (a, b, isTied) =>
    expect(areTied({ 'a.service': service('', a), 'b.service': service('', b) })).toBe(isTied),
  )

  it.each([
    ['Conflicts=b.service', ''],
    ['MachineID=11111111', 'MachineID=22222222'],
    ['MachineMetadata=zone=a', 'MachineMetadata=zone=b'],
  ])('with %j and %j each have their own copy of a directory', (a, b) =>
    expect(areTied({ 'a.service': service(a, 'StateDirectory=d'), 'b.service': service(b, 'StateDirectory=d') })).toBe(
      false,
    ),
  )

  it('that already have a copy each are not brought together', () => {
    const text = service('Sticky=yes', 'StateDirectory=d')
    const cluster = new Map(['a.service', 'b.service'].map((name) => [name, readOptionsOrEmpty(text)]))
    expect(areTied({ 'a.service': text, 'b.service': text }, { cluster })).toBe(false)
  })
})

it.each([
  ['Volume=media:/m', 'Volume=media:/m:ro'],
  ['Volume=media:/m', 'Mount=type=volume,source=media,destination=/m,ro'],
  ['Volume=/srv/media:/m', 'Volume=/srv/media/public:/m:ro'],
])('a container with %s keeps one with %s on its machine, despite StartAfter=', (writer, reader) => {
  const built = build({
    'a.container': container(writer),
    'b.container': container(`${reader}\n[X-Fleet]\nStartAfter=a.service`),
  })
  expect(linesOf(built, 'MachineOf')['b.service']).toBe('MachineOf=a.service')
})

it.each([
  ['Port=80', '', 'CompanionPorts=80/tcp'],
  ['Port=auto', '', ''],
  ['', 'ExecStartPre=/usr/bin/podman run --rm -p 81:80 localhost/a:1', 'CompanionPorts=81/tcp'],
  ['', 'ExecStart=\nExecStart=/usr/bin/podman run --rm --name db localhost/a:1', 'CompanionPorts=db/container'],
  ['PlacementPriority=5', '', 'PlacementPriority=5'],
])('a follower with %j and %j gives its primary %j', (fleet, lines, expected) => {
  const built = build({ 'a.service': service(), 'b.service': service(`MachineOf=a.service\n${fleet}`, lines) })
  expect(linesOf(built, 'CompanionPorts|PlacementPriority')['a.service']).toBe(expected)
})

it('the primary of templates gets the lowest MaxPer= of each key', () => {
  const built = build({
    'a@.service': service('Replicas=2\nMaxPer=rack=2 zone=1'),
    'b@.service': service('MachineOf=a@%i.service\nMaxPer=rack=1 zone=3 machine=1'),
  })
  const { maxPer } = readFleetSettings('a@1.service', readOptionsOrEmpty(textOf(built, 'a@.service')))
  expect(maxPer).toEqual({ rack: 1, zone: 1, machine: 1 })
})

it('a primary without data is sticky for the data of its follower, and is still rolled back', () => {
  const built = build({ 'a.service': service(), 'b.service': service('MachineOf=a.service', 'StateDirectory=b') })
  expect(linesOf(built, 'Sticky|AutoRollback|Recover')).toEqual({
    'a.service': 'Sticky=true AutoRollback=yes Recover=restart',
    'b.service': 'Sticky=true AutoRollback=no Recover=on-failure',
  })
})

it('a link is not taken for a package because it lies in node_modules', () => {
  const link = { ...file('A=1', {}), realPath: '.env' }
  const built = build({ 'a.service': service('File=app'), 'app/a.js': '', 'app/node_modules/link': link })
  expect(fileSetOf(built, 'a.service').files.map(({ path }) => path)).toEqual(['app/a.js', 'app/node_modules'])
})

it('a link does not bring back a file that the ignore file of a build excludes', () => {
  const built = build({
    'a.build': '[Build]\nImageTag=localhost/a\nSetWorkingDirectory=./d\n',
    'd/Dockerfile': 'FROM scratch',
    'd/.dockerignore': 'passwords',
    'd/passwords': 'a',
    'd/link': { ...file('a', {}), realPath: 'd/passwords' },
  })
  expect(fileSetOf(built, 'a-build.service').files.map(({ path }) => path)).toEqual(['d/.dockerignore', 'd/Dockerfile'])
})
