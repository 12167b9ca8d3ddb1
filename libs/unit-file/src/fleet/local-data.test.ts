// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of unit files
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { lintUnits } from '../lint/lint.ts'
import { dataKey, dataName, findKeysFollowedByRoot, findSharedInstanceData } from './data-places.ts'
import { describeUnit } from './describe-unit.ts'
import { findMentionedDataKeys } from './host-paths.ts'
import { findLocalData } from './local-data.ts'
import { readOptionsOrEmpty } from './read-options.ts'

const dataOf = (lines: string) => findLocalData(readOptionsOrEmpty(`[Service]\n${lines}\n`)).map(({ text }) => text)
const run = (options: string): string => `ExecStart=/usr/bin/docker run ${options} db:1`

it.each([
  ['StateDirectory=shop', ['StateDirectory=shop']],
  ['StateDirectory=shop\nStateDirectory=', []],
  ['CacheDirectory=shop\nRuntimeDirectory=shop\nBindReadOnlyPaths=/srv', []],
  ['BindPaths=-/srv/a:/a "/srv/b c" /run/x', ['/srv/a', '/srv/b c']],
  ['ReadWritePaths=-/var/lib/db /var/log/db /run', ['/var/lib/db']],
  [
    run('-v db:/data --volume=/srv/a:/a:z -v/srv/b:/b -itv %p-data:/c'),
    ['volume db', '/srv/a', '/srv/b', 'volume %p-data'],
  ],
  [run('--name db \\\n# the data\n  -v db:/data'), ['volume db']],
  [run('--new-flag -v db:/data'), ['volume db']],
  [run('-v /anonymous -v /srv:/a:ro -v /srv:/b:z,ro -v /srv:/c:O --volume-driver a:b'), []],
  [run('-v /var/run/docker.sock:/s -v %t/a:/a -v /tmp:/t -v /dev/dri:/d'), []],
  [run('-v /tmpdata:/a -v /tmp/../srv:/b -v %h/c:/c -v $DIR:/d'), ['/tmpdata', '/tmp/../srv', '%h/c', '$DIR']],
  [run(`-v \${FLEET_FILES}/a:/a -v /var/lib/fleet/files/${'a'.repeat(64)}/b:/b`), []],
  [run('-v /var/lib/fleet/files/shop/data:/a'), ['/var/lib/fleet/files/shop/data']],
  [run('--mount type=volume,src=db,dst=/a --mount=type=bind,source=/srv,target=/b,ro=false'), ['volume db', '/srv']],
  [run('--mount type=bind,src=/srv,dst=/a,readonly --mount type=image,src=a,dst=/b --mount type=tmpfs,dst=/c'), []],
  ['ExecStart=/usr/bin/docker run db:1 grep -v a:b', []],
  [`ExecStart=/bin/sh -c 'exec podman run -v db:/data db:1'`, ['volume db']],
  ['ExecStartPre=-/usr/bin/docker create -v db:/data db:1\nExecStart=/usr/bin/docker start -a db', ['volume db']],
  ['ExecStartPre=/usr/bin/podman pod create --replace -v db:/data --name shop', ['volume db']],
  [`ExecStartPre=/usr/bin/docker run -v db:/data init:1\n${run('-v db:/data')}`, ['volume db']],
  [`${run('-v db:/data')}\nExecStart=\nExecStart=/bin/true`, []],
  ['ExecStart=/usr/bin/podman kube play --replace /srv/a.yaml', ['volumes of its Kubernetes YAML']],
  ['ExecStartPre=podman --log-level=info play kube a.yaml', ['volumes of its Kubernetes YAML']],
  ['ExecStart=/usr/bin/podman kube play a.yaml\nX-KubeVolumes=none', []],
  [`Environment=DOCKER=/usr/bin/docker\nExecStart=/usr/bin/env \${DOCKER} run -v db:/data db:1`, ['volume db']],
  [`ExecStart=/bin/sh -c 'exec "$$ENGINE" run -v db:/data db:1'`, ['mounts of $$ENGINE']],
  [`ExecStart=/bin/sh -c '\${ENGINE:-docker} compose up'`, ['mounts of ${ENGINE:-docker}']],
  [`ExecStart=/bin/sh -c '$NPM run serve'`, []],
  ['ExecStart=/usr/bin/podman run --rootfs /srv/root /bin/db', ['/srv/root']],
  ['ExecStart=/usr/bin/podman run --rootfs /srv/root:O /bin/db', []],
  ['ExecStart=/usr/bin/podman run --read-only --rootfs /srv/root /bin/db', []],
  ['ExecStart=/usr/bin/docker stack deploy -c a.yaml shop', ['volumes of its Swarm stack']],
  ['ExecStop=/usr/bin/docker stack rm shop', []],
])('finds the data of %j', (lines, expected) => expect(dataOf(lines)).toEqual(expected))

const resolved = (name: string, lines: string) =>
  describeUnit({ name, options: readOptionsOrEmpty(`[Service]\n${lines}\n`) }).data
const script = (text: string) => `ExecStart=/bin/sh -c '${text}'`
const placesOf = (name: string, lines: string) => resolved(name, lines).places

it.each([
  ['db.service', 'StateDirectory=a b/c/:link "d e" f::ro', ['state:a', 'state:b/c', 'state:d e']],
  ['db@1.service', 'StateDirectory=%p/%i %N', ['state:db/1', 'state:db@1']],
  ['db@.service', 'StateDirectory=%p/%i %N', ['state:db/%i', 'state:db@%i']],
  ['db.service', run('-v %p-data:/a -v /srv//x/../db/.:/b -v /srv/db/:/c'), ['volume:db-data', 'path:/srv/db']],
  ['db.service', run('-v %h/a:/a -v /srv/%H:/b'), ['path:/root/a']],
  ['db.service', `ReadWritePaths=%S/db /var/lib/private/db\nStateDirectory=db`, ['state:db']],
  ['db.service', `Environment=DIR=/srv/%p RUN=/run\n${run(`-v \${DIR}/a:/a -v $RUN:/b -v $X:/c`)}`, ['path:/srv/db/a']],
  ['db.service', run('-v /etc/letsencrypt:/a -v ./relative:/b'), ['path:/etc/letsencrypt']],
  ['db.service', 'ExecStart=/usr/bin/podman kube play a.yaml', []],
])('names the data of %s with %j', (name, lines, expected) =>
  expect(placesOf(name, lines).map(dataName)).toEqual(expected),
)

it.each([
  [
    run('-v ${UPLOADS}/:/a -v ./relative:/b -v /srv/%H:/c'),
    ['unnamed:${UPLOADS}', 'unnamed:./relative', 'unnamed:/srv/%H'],
  ],
  [`Environment=DIR=/srv\n${run('-v ${DIR}:/a')}`, ['path:/srv']],
  [`Environment=DIR=/srv\nEnvironmentFile=/etc/db\n${run('-v ${DIR}:/a')}`, ['unnamed:${DIR}']],
  [`Environment=DIR=/run\n${run('-v ${DIR}:/a')}`, []],
  [`StateDirectory=db\n${run('-v ${STATE_DIRECTORY}/a:/a')}`, ['state:db']],
  [run('-v ${VOLUME} --mount $MOUNT'), ['unnamed:${VOLUME}', 'unnamed:$MOUNT']],
  [`Environment=VOLUME=db:/a\n${run('-v ${VOLUME}')}`, ['volume:db']],
  [run('$OPTIONS -v db:/a'), ['volume:db', 'unnamed:$OPTIONS']],
  [`Environment="A=--rm -v a:/a" "B=-v b:/b"\n${run('$A $B')}`, ['volume:a', 'volume:b']],
  [`Environment=OPTIONS=\nEnvironmentFile=-/etc/db\n${run('$OPTIONS')}`, ['unnamed:$OPTIONS']],
  [`ExecStart=/bin/sh -c 'docker run \${OPTIONS} db:1'`, ['unnamed:${OPTIONS}']],
  ['EnvironmentFile=/etc/db\nExecStart=docker run -p $PORT -e ${A} ${IMAGE} serve $ARGS', []],
  ['Environment=IMAGE=db\nEnvironmentFile=/etc/db\nExecStart=docker run $IMAGE serve', []],
  ['ExecStart=docker run $IMAGE', []],
  ['EnvironmentFile=/etc/db\nExecStart=docker run --rm $WEB_IMAGE serve $ARGS', []],
  ['ExecStart=docker run $IMAGE_OPTIONS db', ['unnamed:$IMAGE_OPTIONS']],
  ['ExecStart=docker run $OPTIONS $IMAGE', ['unnamed:$OPTIONS']],
  [script('docker run --rm ${IMAGE} > /dev/null'), []],
  [script('docker run $(cat /etc/options) db'), ['unnamed:$(cat']],
  [script('docker run `cat /etc/options` db'), ['unnamed:`cat']],
  [script('docker run -h `hostname` -v /srv/`hostname`:/a db'), ['unnamed:/srv/`hostname`']],
  [script('docker run ${OPTIONS:-} db'), ['unnamed:${OPTIONS:-}']],
  [script('docker run -v ${DIR:-/srv}:/a -v ${CONFIG:-/etc/db}:/b:ro db'), ['unnamed:${DIR:-/srv}']],
  [script('cd /srv;docker run -v a:/a db'), ['volume:a']],
  [script('(docker compose up)'), ['unnamed:compose']],
  [`Environment=DIR=/srv/a\n${script('docker run -e DIR=$DIR -v $DIR:/a db')}`, ['path:/srv/a']],
  [`Environment=DIR=/srv/a\n${script('DIR=/srv/b; docker run -v $DIR:/a db')}`, ['unnamed:$DIR']],
  [`Environment=DIR=/srv/a\n${script('set -a; . /etc/db; docker run -v $DIR:/a db')}`, ['unnamed:$DIR']],
  [`Environment=OPTION=--volume=a:/a\n${run('${OPTION}')}`, ['volume:a']],
  [run('-v ${A}${B} --mount type=bind,${C},target=/a'), ['unnamed:${A}${B}', 'unnamed:type=bind,${C},target=/a']],
  [run('--mount type=tmpfs,target=${DIR}'), []],
  ['ExecStart=/bin/db\nReadWriteDirectories=/srv/db', ['path:/srv/db']],
  ['ExecStartPre=docker run --rm setup\nExecStart=docker start -a db', ['unnamed:container']],
  [script('docker start -a web || docker run --name web nginx'), []],
  [run('--new-flag --name db -v a:/a -v b:/b'), ['volume:a', 'volume:b']],
  [run('--volumes-from db-data --volumes-from=certs:ro'), ['unnamed:db-data']],
  ['ExecStart=/bin/db\nExecStopPost=docker run -v dumps:/a dump', ['volume:dumps']],
  ['ExecStart=/usr/bin/podman kube play a.yaml', ['unnamed:kube']],
  ['ExecStart=/usr/bin/docker compose -f a.yml up', ['unnamed:compose']],
  ['ExecStart=/usr/local/bin/docker-compose up -d', ['unnamed:compose']],
  [`ExecStart=/bin/sh -c 'cd /srv && podman-compose run job'`, ['unnamed:compose']],
  [`ExecStart=/bin/sh -c 'cd /srv && nerdctl -n a compose up'`, ['unnamed:compose']],
  ['ExecStart=/usr/bin/docker compose pull', []],
  [run('--label com.docker.compose.project=docker-compose --name my-docker-compose'), []],
  ['ExecStart=/usr/bin/docker run composer:2 compose up', []],
  ['ExecStart=/usr/bin/docker start -a db', ['unnamed:container']],
  ['ExecStartPre=/usr/bin/podman pod create a\nExecStart=/usr/bin/podman pod start a', []],
])('all data of %j has a place, or is listed as unnamed', (lines, expected) => {
  const { places, unnamed } = resolved('db.service', lines)
  expect([...places.map(dataName), ...unnamed.map(({ name }) => name)]).toEqual(expected)
})

it('units are still compared by the likely place of unnamed data', () => {
  const lines = `Environment=DIR=/srv/a\nEnvironmentFile=/etc/db\n${run('-v ${DIR}:/a -v /srv/%H:/b')}`
  expect(resolved('db.service', lines)).toMatchObject({ places: [], keys: ['path:/srv/a', 'path:/srv/%H'] })
})

it.each([
  '/',
  '/etc/localtime',
  '/etc/timezone',
  '/etc/ssl/certs/ca-certificates.crt',
  '/lib/modules/',
  '/usr/share/zoneinfo/UTC',
  '/srv/app/api.sock',
  '/var/lib/docker/volumes',
])('does not take %s for data', (path) => expect(dataOf(run(`-v ${path}:/a`))).toEqual([]))

describe.each<[string, (path: string) => string]>([
  ['docker run -v', (path) => run(`-v ${path}:/a`)],
  ['podman run --volume', (path) => `ExecStart=/usr/bin/podman run --volume ${path}:/a:rw db:1`],
  ['nerdctl run --mount', (path) => `ExecStart=/usr/bin/nerdctl run --mount type=bind,src=${path},dst=/a db:1`],
  ['BindPaths=', (path) => `BindPaths=${path}:/a`],
  ['ReadWritePaths=', (path) => `ReadWritePaths=${path}`],
])('with %s', (key, lineOf) => {
  const dataAmong = (paths: readonly string[]) => paths.filter((path) => dataOf(lineOf(path)).length > 0)

  it('a path that outlasts a reboot is data', () => {
    const paths = [
      '/srv/a',
      '/var/lib/a',
      '/var/tmp/a',
      '/home/a',
      '/opt/a',
      '/etc/a',
      '/runner',
      '/system',
      '/var/logs',
    ]
    expect(dataAmong(paths)).toEqual(paths)
  })

  it('a volatile path, a socket and a system file are no data', () =>
    expect(
      dataAmong(['/run/a', '/var/run/a', '/dev/a', '/proc/a', '/sys/a', '/tmp/a', '/srv/a.sock', '/etc/localtime']),
    ).toEqual([]))

  it('logs and caches are data only if they are mounted', () => {
    const paths = ['/var/log/a', '/var/cache/a']
    expect(dataAmong(paths)).toEqual(key === 'ReadWritePaths=' ? [] : paths)
  })
})

it('tells which engine has a volume', () =>
  expect(placesOf('a.service', `ExecStartPre=podman run -v a:/a i\n${run('-v b:/b')}`)).toMatchObject([
    { name: 'b', engine: 'docker' },
    { name: 'a', engine: 'podman' },
  ]))

it.each([
  ['StateDirectory=db', 'BindPaths=/var/lib/db'],
  [run('-v db:/a'), 'ReadWritePaths=/var/lib/docker/volumes/db/_data'],
])('knows that %j and %j are the same data', (one, other) =>
  expect(placesOf('a.service', one).map(dataKey)).toEqual(placesOf('b.service', other).map(dataKey)),
)

it('finds a named volume among any other options', async () => {
  const others = fc.array(
    fc.constantFrom('--rm', '-d', '--name a', '-p 80:80', '-e "A=b c"', '--init', '-v /etc/a:/a:ro', '--net=host'),
  )
  await fc.assert(
    fc.property(others, fc.constantFrom('-v ', '--volume ', '--volume='), others, (before, flag, after) => {
      expect(dataOf(run([...before, `${flag}db:/data`, ...after].join(' ')))).toEqual(['volume db'])
    }),
  )
})

it.each([
  ['', true],
  ['MachineMetadata=role=db', true],
  ['MachineOf=other.service', true],
  ['MachineOf=sticky.service', false],
  ['Sticky=no', false],
  ['Global=true', false],
  ['MachineID=01234567', false],
  ['File=db.conf', false],
])('lint warns of data with [X-Fleet] %j: %s', (line, isWarned) => {
  const findings = lintUnits([
    { path: 'db.service', text: `[Service]\nExecStart=/bin/db\nStateDirectory=db\n[X-Fleet]\n${line}\n` },
    { path: 'sticky.service', text: '[Service]\nExecStart=/bin/a\n[X-Fleet]\nSticky=yes\n' },
  ])
  expect(findings.filter(({ id }) => id === 'UF131').map(({ range }) => range.start.line)).toEqual(isWarned ? [3] : [])
})

it.each(['ExecStartPre', 'ExecStart', 'ExecStartPost', 'ExecStop', 'ExecStopPost'])(
  'a volume that %s= mounts is data',
  (key) => expect(dataOf(`${key}=docker run -v db:/data db:1`)).toEqual(['volume db']),
)

it.each([
  ...['up', 'run a', 'create', 'start', 'restart'].map((verb) => [`ExecStart=docker compose ${verb}`, 'compose']),
  ['ExecStart=-docker-compose up', 'compose'],
  [script('podman-compose up;sleep 9'), 'compose'],
  ['ExecStart=docker stack up -c a.yaml shop', 'stack'],
  ['ExecStart=podman container start -a db', 'container'],
  [run('--volumes-from db:rw'), 'db'],
  ...['create -v a:/a db', 'stack deploy a', 'kube play a'].map((words) => [script(`$ENGINE ${words}`), '$ENGINE']),
  ...['export DIR=/b;', 'source /etc/db;', 'true && DIR=/b;'].map((start) => [
    `Environment=DIR=/run\n${script(`${start} docker run -v $DIR:/a db`)}`,
    '$DIR',
  ]),
])('%j has the unnamed data %s', (lines = '', word) =>
  expect(resolved('db.service', lines).unnamed.map(({ name }) => name)).toEqual([`unnamed:${word}`]),
)

it.each([
  ...['a&&', 'a||', '(', 'echo `'].map((before) => script(`${before}nerdctl run -v db:/a db:1`)),
  ...['-dv db:/a', '-v db:/a:rw,rprivate', '-v db:/a:Z,U'].map(run),
  ...['readonly=false', 'ro=0', 'rw=true', 'volume-nocopy'].map((option) => run(`--mount src=db,dst=/a,${option}`)),
  run(`--mount 'type=volume,"source=db",dst=/a'`),
  'ExecStart=docker --host unix:///a container run -v db:/a db:1',
])('%j writes to the volume db', (lines) => expect(dataOf(lines)).toEqual(['volume db']))

it('a path that only resembles one of the system is data', () => {
  const paths = [
    ...['/etc/ssl/private', '/etc/pki/a', '/etc/hosts.d', '/etc/grouper', '/usr/local/a', '/usr/share/nginx'],
    ...['/library', '/bindings', '/bootstrap', '/var/lib/dbus2', '/var/lib/docker/volumes/a', '/var/lib/containers/a'],
    ...['/devel', '/process', '/var/runner', '/var/locker', '/srv/tmp', '/srv/run', '/srv/lib', '/srv/a.sock/data'],
  ]
  expect(paths.filter((path) => dataOf(run(`-v ${path}:/a`)).length === 0)).toEqual([])
})

it.each([
  ['/var/lib/containers/storage/volumes/db/_data', 'volume:db'],
  ['/var/lib/containers/storage/volumes/db/_data/wal', 'volume:db/wal'],
  ['/var/lib/docker/volumes/db', 'volume:db'],
  ['/var/lib/private/db/wal', 'state:db/wal'],
  ['/srv/var/lib/db', 'path:/srv/var/lib/db'],
])('the path %s is the data %s', (path, key) => expect(dataKey({ kind: 'path', path })).toBe(key))

it.each(
  [
    ...['BindPaths', 'BindReadOnlyPaths', 'ReadOnlyPaths', 'ReadWritePaths', 'ReadOnlyDirectories'],
    ...['ReadWriteDirectories', 'RootDirectory', 'RootImage', 'MountImages', 'ExtensionImages', 'ExtensionDirectories'],
    ...['EnvironmentFile', 'OpenFile', 'ListenStream', 'ListenFIFO', 'CreateHostPath'],
  ]
    .map((key) => `${key}=`)
    .concat(
      ...['LoadCredential=key:', 'LoadCredentialEncrypted=key:'],
      ...['StandardInput=file:', 'StandardOutput=truncate:', 'StandardError=append:'],
      ...['ExecStop=+rm ', 'ExecReload=!rm ', 'ExecStartPost=-+rm ', 'ExecCondition=:!!test -e '],
    ),
)('root follows a link at the path of %s', (start) => {
  // A log directory is no data, so only the key itself can name it.
  const options = readOptionsOrEmpty(`[Service]\n${start}/var/log/a/link\n`)
  expect(findKeysFollowedByRoot('a.service', options)).toEqual(['path:/var/log/a/link'])
})

it.each([
  ['-v db:/a:ro', 'volume:db'],
  ['--mount type=volume,source=db,target=/a,ro', 'volume:db'],
  ['--mount src=db,dst=/a', 'volume:db'],
  ['--volume=/srv/db:/a:ro', 'path:/srv/db'],
  ['--env-file /var/lib/db/env', 'state:db/env'],
])('a container with %s uses the data %s', (flags, key) =>
  expect(findMentionedDataKeys(readOptionsOrEmpty(`[Service]\n${run(flags)}\n`))).toContain(key),
)

it.each([
  ['StateDirectory=q', '', ['state:q']],
  ['StateDirectory=q-%i q', '', ['state:q']],
  ['ReadWritePaths=/srv/%p', '', ['path:/srv/q']],
  [run('-v q:/a'), 'Conflicts=other@*.service', ['volume:q']],
  ['StateDirectory=q\nType=notify', 'Sticky=yes', ['state:q']],
  ['StateDirectory=q/%i', '', []],
  ['StateDirectory=q\nType=oneshot', '', []],
  ['StateDirectory=q', 'Conflicts=%p@*', []],
  ['StateDirectory=q', 'Global=true', []],
  ['StateDirectory=q', 'Sticky=no', []],
])('the instances of a template with %j and %j would both write %j', (lines, fleet, keys) => {
  const options = readOptionsOrEmpty(`[Service]\n${lines}\n[X-Fleet]\n${fleet}\n`)
  expect(findSharedInstanceData('q@.service', options).map(({ key }) => key)).toEqual(keys)
})
