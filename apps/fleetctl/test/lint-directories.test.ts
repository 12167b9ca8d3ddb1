/** `fleetctl lint` reads Quadlet files as `start` does, and applications as `apply` does. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { advance, first, fleetctlIn, readOnlyEmptyWorld, worldWith } from './world.ts'

type Files = Readonly<Record<string, string>>

let root = ''
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'lint-directories-'))
  return () => rmSync(root, { recursive: true })
})

/** The findings as `PATH:LINE ID`. The last argument is relative to the temporary directory. */
async function lint(files: Files, ...args: readonly string[]): Promise<readonly string[]> {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  const argv = ['lint', ...args.slice(0, -1), join(root, args.at(-1) ?? 'app')]
  const { stdout, stderr } = await fleetctlIn(await readOnlyEmptyWorld(), argv)
  expect(stderr).toMatch(/ in \d+ file/)
  return [...stdout.replaceAll(`${root}/`, '').matchAll(/^(\S+:\d+):\d+: \w+ (\w+):/gm)].map((all) =>
    all.slice(1).join(' '),
  )
}

/** A container whose further lines start at line 3. */
const box = (lines = ''): string => `[Container]\nImage=docker.io/library/busybox:1\n${lines}\n`

it.each([
  ['[Service]\nRestart=on-fail', '4 UF025'],
  ['[Unit]\n# a comment\nRequirs=x.service', '5 UF008'],
  ['[X-Fleet]\nMachineMetdata=a=b', '4 UF112'],
  ['[X-Fleet]\nSticky=ja', '4 UF112'],
  ['[X-Fleet]\nHealthCheck=http /', '4 UF112'],
  ['[Servce]\nRestart=always', '3 UF006'],
  ['EnvironmentFile=absent.env', '3 QL001'],
  ['Volume=../outside:/a', '3 QL001'],
  [`Label=a=b\nVolume=\${EMPTY}:/a`, '4 UF052'],
  ['Retry=3', '3 QL002'],
  ['UserNS=keep-id', '3 QL002'],
  ['Volume=%h:/h', '3 QL002'],
  ['User=%U', '3 QL002'],
  ['Network=pasta', '3 QL002'],
])('finds %j at line %s of the Quadlet file, alone and in its directory', async (lines, finding) => {
  for (const arg of ['app', 'app/web.container'])
    expect(await lint({ 'app/web.container': box(lines) }, arg)).toEqual([`app/web.container:${finding}`])
})

it.each<[string, Files, string]>([
  [
    'a key that podman 4.3 lacks',
    { 'app/a.kube': '[Kube]\nYaml=a.yaml\nPublishPort=80:80\n', 'app/a.yaml': '' },
    'app/a.kube:3 QL002',
  ],
  [
    'a mistake in a drop-in of two containers, once',
    { 'app/a.container': box(), 'app/b.container': box(), 'app/container.d/1.conf': '[Service]\nRestart=on-fail\n' },
    'app/container.d/1.conf:2 UF025',
  ],
  [
    'a mistake in a drop-in of the generated service',
    { 'app/a.container': box(), 'app/a.service.d/1.conf': '[Service]\nNice=99\n' },
    'app/a.service.d/1.conf:2 UF026',
  ],
  [
    'a target that apply leaves out, but not its dependency on a container',
    { 'app/a.container': box(), 'app/app.target': '[Unit]\nRequires=a.service\nAfter=a.service\n' },
    'app/app.target:1 QL002',
  ],
  [
    'two files that make one unit',
    { 'app/a.container': box(), 'app/a.service': '[Service]\nExecStart=/bin/true\n' },
    'app/a.service:1 QL001',
  ],
  [
    'a missing file of an application',
    { 'app/a.service': '[Service]\nExecStart=/bin/true\n[X-Fleet]\nFile=absent\n' },
    'app/a.service:4 QL001',
  ],
  [
    'an invalid value in an application, once',
    { 'app/a@.container': box('[X-Fleet]\nReplicas=2\nSticky=ja') },
    'app/a@.container:5 UF112',
  ],
])('finds %s', async (_, files, finding) => expect(await lint(files)).toEqual([finding]))

const job = box('Volume=data.volume:/data\n[Service]\nType=oneshot')
const timer = '[Timer]\nOnCalendar=daily\n'
const proxied = { 'proxy/front.network': '[Network]\n', 'app/a.container': box('Network=front.network') }

it.each<[string, Files, string]>([
  ['a timer of a container', { 'app/a.container': job, 'app/data.volume': '[Volume]\n', 'app/a.timer': timer }, 'app'],
  [
    'a timer of a plain service, which apply ties',
    { 'app/a.service': '[Service]\nExecStart=/bin/true\n', 'app/a.timer': timer },
    'app',
  ],
  ['the contents of a mount', { 'app/a.container': box('Volume=./etc:/etc:ro'), 'app/etc/x.service': 'junk' }, 'app'],
  ['that timer alone', { 'app/a.container': box(), 'app/a.timer': timer }, 'app/a.timer'],
  [
    'a drop-in for all containers',
    { 'app/a.container': box(), 'app/container.d/10.conf': '[Container]\nReadOnly=yes\n' },
    'app',
  ],
  [
    'a pod, a network, a build and a template',
    {
      'app/p.pod': '[Pod]\nNetwork=n.network\n',
      'app/n.network': '[Network]\n',
      'app/i.build': '[Build]\nImageTag=localhost/i\nSetWorkingDirectory=unit\n',
      'app/a.container': '[Container]\nImage=i.build\nPod=p.pod\nNotify=healthy\nHealthCmd=true\n',
      'app/w@.container': box('Exec=work %i\n[X-Fleet]\nReplicas=1'),
    },
    'app',
  ],
  [
    'a check of a published port',
    { 'app/a.container': box(`PublishPort=\${PORT}:80\n[X-Fleet]\nHealthCheck=http /`) },
    'app',
  ],
  ['the network of the directory beside it', proxied, 'app'],
  ['a collection of directories', { ...proxied, 'other/a.container': box() }, '.'],
  [
    'an application with data, a timer and files',
    {
      'app/web@.container': box(
        `PublishPort=80:80\nVolume=\${FLEET_FILES}/a:/a:ro\n[X-Fleet]\nReplicas=2\nMaxUnavailable=0\nFile=a`,
      ),
      'app/a': '',
      'app/dump.service': '[Service]\nType=oneshot\nExecStart=/bin/true\nStateDirectory=dump\n',
      'app/dump.timer': timer,
    },
    'app',
  ],
])('has no finding for %s', async (_, files, arg) => expect(await lint(files, arg)).toEqual([]))

it('does not tie units together with --fix that start keeps together anyway', async () => {
  await lint(
    { 'app/a.container': box(), 'app/b.timer': timer, 'app/b.service': '[Service]\nExecStart=/bin/true\n' },
    '--fix',
    'app',
  )
  expect(readFileSync(join(root, 'app/b.timer'), 'utf8')).toBe(timer)
})

it('says at the line of Image= that the image has no version', async () => {
  const files = { 'app/a.container': '[Container]\nExec=true\nImage=docker.io/library/busybox\n' }
  expect(await lint(files, '--severity=info', 'app')).toEqual(['app/a.container:3 UF135'])
})

it.each([
  ['Sticky=ja', 'app/web.container:5: error: “ja” is not a valid value of Sticky=\n'],
  ['File=a', 'app/web.container:5: error: File= works only in an application\n'],
])('start refuses %s at the line of the Quadlet file', async (line, said) => {
  const world = await worldWith({ 'app/web.container': box(`\n[X-Fleet]\n${line}`) })
  expect(await fleetctlIn(world, ['start', 'app/web.container'])).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining(said),
  })
})

it.each([
  ['Sticky=ja', 'Unit a.service: “ja” is not a valid value of Sticky=', 'a.service:4: write yes or no'],
  [
    'Canary=1',
    'Unit a.service: Canary= works only in an application',
    'a.service:4: deploy its directory with "fleetctl apply',
  ],
  ['StartAfter=b.service', 'StartAfter= forms a cycle: a.service -> b.service -> a.service', 'remove StartAfter='],
])('start refuses a plain unit with %s, and sends nothing', async (line, message, remedy) => {
  const unit = (fleet: string): string => `[Service]\nExecStart=/bin/true\n[X-Fleet]\n${fleet}\n`
  const world = await readOnlyEmptyWorld()
  world.files.set('a.service', unit(line)).set('b.service', unit('StartAfter=a.service'))
  const { exit, stderr } = await fleetctlIn(world, ['start', 'a.service', 'b.service'])
  expect([exit, stderr]).toEqual([1, expect.stringContaining(message)])
  expect(stderr).toContain(remedy)
})

it.each(['app/', 'app/web.container'])(
  'why cites the Quadlet file of a failed container after start %s',
  async (arg) => {
    const world = await worldWith({
      'app/web.container': box('# the data\nVolume=/srv/absent:/data\n[X-Fleet]\nRecover=no'),
    })
    await fleetctlIn(world, ['start', arg])
    for (const { systemd } of world.cluster.machines.filter((each) => each.systemd.upNames().includes('web.service'))) {
      systemd.say('web.service', 'Error: statfs /srv/absent: no such file or directory')
      systemd.crash('web.service', { kind: 'exited', status: 125 })
    }
    await advance(world)
    expect((await fleetctlIn(world, ['why', 'app/web.container'])).stdout).toMatch(
      /podman: statfs \/srv\/absent: no such file or directory\n +app\/web.container:4: Volume=\/srv\/absent:\/data\n/,
    )
  },
)

it('start of a directory cites the Quadlet file of a container that fails, and can be repeated', async () => {
  const world = await worldWith({ 'app/web.container': box(`Volume=/srv/absent:/data\n[X-Fleet]\nMachineID=${first}`) })
  const starting = fleetctlIn(world, ['start', 'app/'])
  while (world.cluster.runsOn('web.service').length === 0) await world.cluster.clock.sleep(1000)
  for (const { systemd } of world.cluster.runsOn('web.service').map(world.cluster.machine)) {
    systemd.say('web.service', 'Error: statfs /srv/absent: no such file or directory')
    systemd.crash('web.service', { kind: 'exited', status: 125 })
  }
  expect((await starting).stderr).toContain('app/web.container:3: Volume=/srv/absent:/data')
  await fleetctlIn(world, ['start', '--yes', 'app/'])
  expect(await world.cluster.client.getApplication('app')).toMatchObject({ state: 'done' })
})
