import { expect, it } from 'vitest'
import { readOptionsOrEmpty } from '../fleet/read-options.ts'
import { buildClusterUnits, type QuadletFileSet, translateQuadletSet } from './cluster-units.ts'
import { findResourceUsers } from './existing-units.ts'
import type { LocalFile } from './files-unit.ts'
import { createPrivacyRule } from './private-paths.ts'
import { holdsPrivateKey, shippedOwner } from './shipping-rules.ts'

const shop = {
  'web.container':
    '[Container]\nImage=docker.io/library/nginx\nNetwork=shop.network\nVolume=./pages:/www:ro\nEnvironmentFile=web.env\n\n[X-Fleet]\nMachineMetadata=disk=ssd\n',
  'db.container': '[Container]\nImage=docker.io/library/redis\nVolume=data.volume:/data\nNetwork=shop.network\n',
  'data.volume': '[Volume]\n',
  'shop.network': '[Network]\n',
}

const setOf = (files: Readonly<Record<string, string>>, only?: string): QuadletFileSet => ({
  name: only === undefined ? 'shop' : only.replace(/\..*/, ''),
  files: Object.entries(files).map(([path, text]) => ({ path, text })),
  only,
})

const beside = new Map<string, LocalFile>([
  ['pages', { kind: 'folder' }],
  ['pages/index.html', { kind: 'file', bytes: Buffer.from('hello\n') }],
  ['web.env', { kind: 'file', bytes: Buffer.from('A=1\n') }],
])

it('containers: the units of a directory follow one primary, which has the requirements of all', () => {
  const draft = translateQuadletSet(setOf(shop))
  expect(draft.beside).toEqual(['pages', 'web.env'])
  const { units, problems } = buildClusterUnits(draft, beside)
  expect(problems).toEqual([])
  expect(units.map(({ name, path }) => [name, path])).toEqual([
    ['shop-files.service', undefined],
    ['data-volume.service', 'data.volume'],
    ['shop-network.service', 'shop.network'],
    ['db.service', 'db.container'],
    ['web.service', 'web.container'],
  ])
  expect(units[0]?.text).toContain('\n[X-Fleet]\nMachineMetadata=disk=ssd\n')
  expect(units.map(({ text }) => text.match(/^MachineOf=.*$/m)?.[0])).toEqual([
    undefined,
    ...Array.from({ length: 4 }, () => 'MachineOf=shop-files.service'),
  ])
  expect(units[4]?.text).toContain('\n[Unit]\nRequires=shop-files.service\nAfter=shop-files.service\n')
  expect(units[3]?.text).not.toContain('Requires=shop-files.service')
})

it('containers: a single file includes only its dependencies', () => {
  const draft = translateQuadletSet(setOf({ ...shop, 'other.container': '[Container]\nImag=x\n' }, 'db.container'))
  const { units, problems } = buildClusterUnits(draft, new Map())
  expect(problems).toEqual([])
  expect(units.map(({ name, text }) => [name, text.match(/^MachineOf=.*$/m)?.[0]])).toEqual([
    ['data-volume.service', undefined],
    ['shop-network.service', 'MachineOf=data-volume.service'],
    ['db.service', 'MachineOf=data-volume.service'],
  ])
})

it('containers: one global unit makes the others global too', () => {
  const files = { ...shop, 'db.container': `${shop['db.container']}[X-Fleet]\nGlobal=true\n` }
  const { units } = buildClusterUnits(translateQuadletSet(setOf(files, 'db.container')), new Map())
  expect(units.map(({ text }) => text.match(/^(Global|MachineOf)=.*$/gm))).toEqual(units.map(() => ['Global=true']))
})

it('containers: a Conflicts= glob does not make the units of a directory conflict with each other', () => {
  const files = {
    ...shop,
    'db.container': `${shop['db.container']}[X-Fleet]\nConflicts=d*.service\nConflicts=x.service\n`,
  }
  const { units } = buildClusterUnits(translateQuadletSet(setOf(files)), beside)
  expect(units[0]?.text.match(/^Conflicts=.*$/gm)).toEqual(['Conflicts=x.service'])
})

it('containers: a build context inside a writable mount is refused, because all files share one directory', () => {
  const draft = translateQuadletSet(
    setOf({
      'a.container': '[Container]\nImage=docker.io/library/nginx\nVolume=./site:/site\n',
      'b.build': '[Build]\nImageTag=localhost/b\nSetWorkingDirectory=file\nFile=site/in/Containerfile\n',
    }),
  )
  const { units, problems } = buildClusterUnits(draft, new Map(draft.beside.map((path) => [path, { kind: 'folder' }])))
  expect([units, problems[0]]).toMatchObject([[], { path: 'b.build', line: 4, kind: 'bad-value' }])
})

it('containers: a read-only path inside a writable mount is refused, because all files share one directory', () => {
  const text = '[Container]\nImage=docker.io/library/nginx\nVolume=./site:/site\nVolume=./site/in:/in:ro\n'
  const draft = translateQuadletSet(setOf({ 'a.container': text }))
  const { units, problems } = buildClusterUnits(draft, new Map(draft.beside.map((path) => [path, { kind: 'folder' }])))
  expect([units, problems]).toMatchObject([[], [{ path: 'a.container', line: 4, kind: 'bad-value' }]])
})

it('containers: a missing local file is reported with its line, and there are no units', () => {
  const { units, problems } = buildClusterUnits(
    translateQuadletSet(setOf(shop)),
    new Map([['pages', { kind: 'folder' }]]),
  )
  expect(units).toEqual([])
  expect(problems).toMatchObject([{ path: 'web.container', line: 5, message: 'web.env is not in the folder' }])
})

it('containers: a path with a space is shipped', () => {
  const files = { 'web.container': '[Container]\nImage=docker.io/library/nginx\nVolume=./my pages:/www\n' }
  const draft = translateQuadletSet(setOf(files))
  expect(draft.beside).toEqual(['my pages'])
})

it.each([
  'EnvironmentFile=../common.env',
  'Volume=../data:/data',
  'Volume=..:/data',
  'Volume=../data:/data:ro',
  'Volume=./../x:/x',
  'Volume=./a/../../x:/x',
  'Volume=\\\n../x:/x',
  'Mount=type=bind,source=../x,target=/x',
  'Mount=type=bind,src=./../x,target=/x',
  'EnvironmentFile=a.env b/../../x.env',
])('containers: %s leads out of the folder, and is refused', (line) => {
  const { problems } = translateQuadletSet(
    setOf({ 'web.container': `[Container]\nImage=docker.io/library/nginx\n${line}\n` }),
  )
  expect(problems).toMatchObject([{ severity: 'error', path: 'web.container', line: 3 }])
  expect(problems[0]?.message).toContain('lies outside the folder')
})

it.each([
  ['web.container', ['db.service', 'web.service']],
  ['app.pod', ['app-pod.service', 'member.service']],
])('containers: %s brings the containers that it starts', (only, names) => {
  const image = '[Container]\nImage=docker.io/library/nginx\n'
  const files = {
    'web.container': `[Unit]\nRequires=db.container\n${image}`,
    'db.container': image,
    'app.pod': '[Pod]\n',
    'member.container': `${image}Pod=app.pod\n`,
  }
  expect(
    translateQuadletSet(setOf(files, only))
      .services.map(({ name }) => name)
      .sort(),
  ).toEqual(names)
})

it('containers: a build context ships the whole directory', () => {
  const files = { 'own.build': '[Build]\nImageTag=localhost/own\nSetWorkingDirectory=unit\n' }
  expect(translateQuadletSet(setOf(files)).beside).toEqual(['.'])
})

it.each([
  ['Yaml=a.yaml', 'volumes: [{ name: a, persistentVolumeClaim: { claimName: a } }]', true],
  ['Yaml=a.yaml', 'volumes:\n- name: a\n  hostPath:\n    path: /srv/a', true],
  ['Yaml=a.yaml', '# no hostPath\nvolumes: [{ name: a, emptyDir: {} }]', false],
  ['Yaml=a.yaml', 'kind: StatefulSet\nspec: { volumeClaimTemplates: [] }', true],
  ['Yaml=a.yaml', 'kind: PersistentVolumeClaim', true],
  ['Yaml=/srv/a.yaml', '', true],
  ['Yaml=%S/b.yaml\nConfigMap=a.yaml', 'kind: ConfigMap', true],
  ['Yaml=https://a.org/b.yaml\nConfigMap=a.yaml', 'kind: ConfigMap', true],
  ['Yaml=/srv/b.yaml\nConfigMap=a.yaml', 'kind: ConfigMap', true],
  ['Yaml=a.yaml\n[X-Fleet]\nSticky=no', 'kind: PersistentVolumeClaim', false],
])('containers: a .kube file with %j and the YAML %j is sticky: %s', (lines, yaml, isSticky) => {
  for (const only of [undefined, 'a.kube']) {
    const draft = translateQuadletSet(setOf({ 'a.kube': `[Kube]\n${lines}\n` }, only))
    const found = new Map(draft.beside.map((path) => [path, { kind: 'file', bytes: Buffer.from(yaml) } as const]))
    const unit = buildClusterUnits(draft, found).units.find(({ name }) => name === 'a.service')
    expect(unit?.text.includes('Sticky=true')).toBe(isSticky)
  }
})

it.each([
  ['a.container', 'Retry=3', 'newer-podman'],
  ['a.container', 'RetryDelay=3s', 'newer-podman'],
  ['a.container', 'HealthStartupCmd=check', 'newer-podman'],
  ['a.container', 'ContainersConfModule=/a.conf', 'newer-podman'],
  ['a.image', 'Retry=3', 'newer-podman'],
  ['a.network', 'DNS=10.0.0.1', 'newer-podman'],
  ['a.kube', 'PublishPort=80:80', 'newer-podman'],
  ['a.container', 'UserNS=keep-id', 'rootless'],
  ['a.container', 'PodmanArgs=--userns=keep-id', 'rootless'],
  ['a.container', 'Network=pasta', 'rootless'],
  ['a.container', 'Volume=%h/a:/a', 'rootless'],
  ['a.container', 'User=%U', 'rootless'],
  ['a.container', 'Environment=A=%%h', ''],
  ['a.container', 'HealthCmd=check\nNotify=healthy', ''],
])('containers: %s with %j gets the warning %j', (path, lines, kind) => {
  const heads: Readonly<Record<string, string>> = {
    'a.container': '[Container]\nImage=docker.io/library/nginx',
    'a.image': '[Image]\nImage=docker.io/library/nginx',
    'a.network': '[Network]',
    'a.kube': '[Kube]\nYaml=/a.yaml',
  }
  const { problems } = translateQuadletSet(setOf({ [path]: `${heads[path]}\n${lines}\n` }))
  expect(problems).toMatchObject(kind === '' ? [] : [{ severity: 'warning', kind }])
})

it.each(['Yaml=../a.yaml', 'Yaml=/a.yaml\nConfigMap=../a.yaml'])('containers: %j of a .kube file is refused', (lines) =>
  expect(translateQuadletSet(setOf({ 'a.kube': `[Kube]\n${lines}\n` })).problems).toMatchObject([
    { severity: 'error', message: expect.stringContaining('lies outside the folder') },
  ]),
)

it.each([
  ['', 'continue'],
  ['ExitPolicy=stop', 'stop'],
])('containers: a pod with %j has the exit policy %s', (line, policy) =>
  expect(translateQuadletSet(setOf({ 'a.pod': `[Pod]\n${line}\n` })).services[0]?.text).toMatch(
    new RegExp(`--exit-policy[= ]${policy} `),
  ),
)

it('containers: Notify=healthy needs no option that podman 4.3 lacks', () => {
  const text = '[Container]\nImage=docker.io/library/nginx\nHealthCmd=check\nNotify=healthy\n'
  const [service] = translateQuadletSet(setOf({ 'a.container': text })).services
  expect(service?.text).toContain('healthcheck run')
  expect(service?.text).not.toContain('--sdnotify=healthy')
})

it.each([
  ['PublishPort=8080:80', []],
  ['HealthCmd=check', []],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: a variable of unit files
  ['PublishPort=${PORT}:80', ['Port=auto']],
  ['PublishPort=8080:80\n[X-Fleet]\nHealthCheck=tcp', ['Port=8080']],
  ['PublishPort=8080:80\n[X-Fleet]\nHealthCheck=http /', ['Port=8080']],
])('containers: without apply, %j implies %j', (lines, expected) => {
  const [service] = translateQuadletSet(
    setOf({ 'a.container': `[Container]\nImage=docker.io/library/nginx\n${lines}\n` }),
  ).services
  expect(service?.text.match(/^(?:Port=|HealthCheck=exec).*/gm) ?? []).toEqual(expected)
})

it.each([
  ['a file of the submitter', '1000:1000', '', undefined],
  ['a file of another user', '999:999', '', '999:999'],
  ["a file of the container's user", '1000:1000', '--user 1000:5', '1000:1000'],
  ['a file of the submitter, for a container of another user,', '1000:1000', '--user 5:1000', undefined],
])('containers: in a writable mount, %s gets its owner only if that is meant', (_, owner, flags, expected) => {
  const options = [{ section: 'Service', name: 'ExecStart', value: `/usr/bin/podman run ${flags} nginx` }]
  expect(shippedOwner(owner, '1000:1000', options)).toBe(expected)
})

it.each([
  ...['', 'RSA ', 'EC ', 'DSA ', 'OPENSSH ', 'ENCRYPTED '].map((type) => `-----BEGIN ${type}PRIVATE KEY-----\nMIIE`),
  `-----BEGIN PGP ${'PRIVATE'} KEY BLOCK-----\n\nlQOY`,
  `-----BEGIN RSA ${'PRIVATE'} KEY-----\r\nProc-Type: 4,ENCRYPTED`,
  `{"private_key": "-----BEGIN ${'PRIVATE'} KEY-----\\nMIIE"}`,
])('containers: %j is a private key', (text) => expect(holdsPrivateKey(Buffer.from(text))).toBe(true))

const nginx = '[Container]\nImage=docker.io/library/nginx\n'

it.each(['Requires', 'Requisite', 'BindsTo', 'Wants', 'Upholds'])('containers: a single file brings its %s=', (key) => {
  const files = { 'a.container': `[Unit]\n${key}=other.service b.service\n${nginx}`, 'b.container': nginx }
  expect(translateQuadletSet(setOf(files, 'a.container')).services.map(({ name }) => name)).toContain('b.service')
})

it.each(['MachineID=ffffffff', 'MachineOf=c.service', 'Replaces=c.service', 'AtMostOne=true'])(
  'containers: a unit with %s is not made global by its neighbour',
  (line) => {
    const files = { 'a.container': `${nginx}[X-Fleet]\nGlobal=true\n`, 'b.container': `${nginx}[X-Fleet]\n${line}\n` }
    expect(buildClusterUnits(translateQuadletSet(setOf(files)), new Map())).toMatchObject({
      units: [],
      problems: [{ severity: 'error', path: 'b.container', line: 4 }],
    })
  },
)

it.each([
  ['podman network create n', 'Wants=owner.service', '', true],
  ['podman volume create db', 'Wants=owner.service', '', true],
  ['podman image pull db', 'Wants=owner.service', '', true],
  ['podman run -v db:/a db', 'MachineOf=owner.service', '-v db:/a:ro', true],
  ['podman run -v /srv/db:/a db', 'MachineOf=owner.service', '-v /srv/db/dumps:/a:ro', true],
  ['podman run -v /srv/db:/a db', 'MachineOf=owner.service', '-v /srv/db2:/a', false],
  ['podman run db', 'Wants=owner.service', '', false],
])('containers: a unit with %j is in use by one with %s %s: %s', (command, line, flags, isUsed) => {
  const section = line.startsWith('Wants') ? 'Unit' : 'X-Fleet'
  const cluster = new Map([
    ['owner.service', readOptionsOrEmpty(`[Service]\nExecStart=${command}\n`)],
    ['user.service', readOptionsOrEmpty(`[${section}]\n${line}\n[Service]\nExecStart=podman run ${flags} web\n`)],
  ])
  expect(findResourceUsers(cluster, ['owner.service']).has('owner.service')).toBe(isUsed)
})

it.each<[string, Readonly<Record<string, string>>, string?]>([
  ['a virtual environment', { 'd/a/pyvenv.cfg': '' }],
  ['a cache', { 'd/a/CACHEDIR.TAG': '' }],
  ['a link to a Compose file', {}, 'compose.yml'],
  ['a link into a hidden directory', {}, 'other/.aws/config'],
  ['a link into a cache', { 'target/CACHEDIR.TAG': '' }, 'target/a'],
])('containers: %s does not travel with its directory', (_, files, realPath) => {
  const kindOf = (path: string) =>
    Object.keys(files).some((each) => each.startsWith(`${path}/`)) ? 'directory' : 'file'
  const get = (path: string) =>
    path in files || ['d/a', 'd/b', 'target'].includes(path)
      ? { kind: kindOf(path), realPath: path === 'd/a' ? realPath : undefined }
      : undefined
  const isPrivate = createPrivacyRule({ get })
  expect([isPrivate('d/a', 'd'), isPrivate('d/b', 'd')]).toEqual([true, false])
})
