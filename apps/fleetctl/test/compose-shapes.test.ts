/** What teams usually do with a Compose project: several files, local images, setup containers and short names. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of Compose files
import { createFleetOps } from '@cluster/fleet-ops/internal'
import { createOciImage } from '@cluster/testing/support/oci-image'
import { createStreamCluster } from '@cluster/testing/support/stream-cluster'
import { describe, expect, it, onTestFinished } from 'vitest'
import { advance, fleetctlIn, worldAround } from './world.ts'

/** No registry has an image. */
async function open(files: Readonly<Record<string, string>>) {
  const cluster = await createStreamCluster({
    resolveTag: async () => ({ kind: 'failed', text: 'manifest unknown', isPresent: false, isDenied: false }),
  })
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  const world = worldAround(cluster)
  for (const [path, text] of Object.entries(files)) world.files.set(path, text)
  async function run(line: string, code = 0): Promise<string> {
    const { exit, stdout, stderr } = await fleetctlIn(world, line.split(' '), { startMs: cluster.clock.nowMs() })
    expect(exit, `${line}\n${stdout}${stderr}`).toBe(code)
    return stdout + stderr
  }
  return { cluster, world, run }
}

describe('the plan', () => {
  const team = {
    'shop/compose.yaml':
      'services:\n  web: {image: localhost/web, volumes: [./www:/www:ro]}\n  redis: {image: localhost/redis}',
    'shop/compose.override.yaml': 'services:\n  redis: {ports: ["6379:6379"]}',
    'shop/.env': 'PORT=80',
    'shop/www/index.html': '',
    'deploy/prod.yaml': 'services:\n  web: {ports: ["127.0.0.1:${PORT}:80", 53/udp]}\n  redis:\n    network_mode: host',
  }
  const exposure = (plan: string) => plan.split('\n').filter((line) => /^(?:Read|Published|From now on)/.test(line))
  const readable = 'From now on, every user and machine of the cluster can read these files: www/index.html'

  it('of Quadlet files names their ports too', async () => {
    const { run } = await open({
      'shop/web.container': '[Container]\nImage=localhost/web\nPublishPort=8080:80',
      'shop/dns.container': '[Container]\nImage=localhost/dns\n\nNetwork=host',
    })
    expect(exposure(await run('diff shop/', 1))).toEqual([
      'Published: all ports of dns.service (shop/dns.container:4)',
      'Published: 8080:80 of web.service (shop/web.container:3)',
    ])
  })

  it.each([
    [
      'shop/',
      [
        'Read: shop/.env, shop/compose.yaml, shop/compose.override.yaml',
        'Published: 6379:6379 of redis (shop/compose.override.yaml:2)',
      ],
    ],
    ['shop/compose.yaml', ['Read: shop/.env, shop/compose.yaml']],
    ['-f shop/compose.yaml', ['Read: shop/.env, shop/compose.yaml']],
    [
      '-f shop/compose.yaml -f deploy/prod.yaml',
      [
        'Read: shop/.env, shop/compose.yaml, deploy/prod.yaml',
        'Published: 127.0.0.1:80:80 of web (deploy/prod.yaml:2)',
        'Published: 53/udp of web (deploy/prod.yaml:2)',
        'Published: all ports of redis (deploy/prod.yaml:4)',
      ],
    ],
  ])('of %s names the files that were read, the ports and the files that others can read', async (args, lines) => {
    const { run } = await open(team)
    expect(exposure(await run(`diff ${args}`, 1))).toEqual([...lines, readable])
    expect(exposure(await run(`apply --yes ${args}`))).toEqual([...lines, readable])
    await run(`diff ${args}`)
  })

  it('of an update names only the new files, and counts many', async () => {
    const { run, world } = await open(team)
    await run('apply --yes shop/')
    world.files.set('shop/www/index.html', 'changed').set('shop/www/a', '')
    expect(JSON.parse(await run('diff --json shop/', 1)).newlyReadable).toEqual(['www/a'])
    for (let count = 0; count < 20; count++) world.files.set(`shop/www/${count}`, '')
    expect(await run('diff shop/', 1)).toContain('can read these files: www/ (21 files)\n')
  })

  it.each([
    ['diff shop/ -f deploy/prod.yaml', 2, 'each Compose file with -f'],
    ['diff -f shop/ -f deploy/prod.yaml', 2, 'only Compose files can be merged'],
    ['diff -f shop/compose.yaml -f absent.yaml', 2, 'absent.yaml:1: error: there is no such file'],
    ['lint -f shop/compose.yaml -f bad.yaml', 1, 'bad.yaml:1:1: error'],
  ])('is refused for %s', async (line, code, message) => {
    const { run } = await open({ ...team, 'bad.yaml': 'services: {web: {imgae: a}}' })
    expect(await run(line, code)).toContain(message)
  })
})

describe('an image that no registry has', () => {
  it('is refused with the advice to save it, and then travels with the project', async () => {
    const { run, world } = await open({ 'shop/compose.yaml': 'services: {web: {image: mine}}' })
    expect(await run('apply --yes shop/', 1)).toMatch(/fleetctl image save IMAGE image.*image: oci:\.\/image/)
    world.files.set('shop/compose.yaml', 'services: {web: {image: "oci:./image"}}')
    expect(await run('apply --yes shop/', 1)).toContain('image is not in the directory')
    for (const [path, text] of Object.entries(createOciImage('shop/image'))) world.files.set(path, text)
    world.files.set('shop/.gitignore', 'image\n*.json')
    await run('apply --yes shop/')
    expect(await run('cat shop-web')).toMatch(/^ExecStart=.* oci:\/var\/lib\/fleet\/\S+\/image$/m)
    world.files.set('shop/compose.yaml', 'services: {web: {image: "oci:../image"}}')
    expect(await run('lint shop/', 1)).toContain("is not an image in the project's directory")
  })

  const built = {
    'compose.yaml': 'services: {web: {image: "myshop:latest", build: .}}',
    Dockerfile: 'FROM scratch',
    '.npmrc': '',
  }
  const inShop = Object.fromEntries(Object.entries(built).map(([path, text]) => [`shop/${path}`, text]))

  it('is built if its service has build, and stays so until the file asks for a pull', async () => {
    const { run, world } = await open(inShop)
    expect(await run('apply --yes shop/')).toMatch(
      /shop-web-build\.service.*can read these files: Dockerfile.*built instead.*\.npmrc/s,
    )
    await run('diff shop/')
    world.files.set('shop/compose.yaml', built['compose.yaml'].replace('build', 'pull_policy: always, build'))
    expect(await run('apply --yes --prune shop/', 1)).toContain('cannot be pulled')
  })

  it('is built for a program too', async () => {
    const { run, cluster } = await open(inShop)
    await cluster.wait(createFleetOps(cluster.client, { clock: cluster.clock }).apply('shop', built))
    await run('diff shop/')
  })
})

it('a setup container that another service names in depends_on runs once', async () => {
  const { run, world, cluster } = await open({
    'shop/compose.yaml':
      'services: {web: {image: localhost/web, restart: always, depends_on: [setup]}, setup: {image: localhost/a}}',
  })
  let runs = 0
  world.meanwhile = () => {
    for (const { systemd } of cluster.machines) {
      if (systemd.runtimeOf('shop-setup.service')?.subState !== 'running') continue
      systemd.finish('shop-setup.service')
      runs++
    }
  }
  await run('apply --yes shop/')
  await run('restart --yes shop-web')
  for (let round = 0; round < 10; round++) await advance(world, 5000)
  expect([await run('status shop/'), runs]).toEqual([expect.stringMatching(/^shop-setup\.service.*finished/m), 1])
})

it.each([
  ['{}', 'halted'],
  ['{AutoRollback: yes}', 'rolled-back'],
])('a failed update of a service with a volume and x-fleet: %s ends as %s', async (fleet, outcome) => {
  const yaml = (keys: string) =>
    `services: {web: {image: localhost/web, volumes: [/uploads], ${keys}, x-fleet: ${fleet}}}`
  const { run, world, cluster } = await open({ 'shop/compose.yaml': yaml('user: a') })
  await run('apply --yes shop/')
  for (let round = 0; round < 20; round++) await advance(world, 30_000)
  world.meanwhile = () => {
    for (const { systemd } of cluster.machines) {
      const isUp = systemd.upNames().includes('shop-web.service')
      if (isUp && systemd.startedTextOf('shop-web.service')?.includes('crashing')) systemd.crash('shop-web.service')
    }
  }
  world.files.set('shop/compose.yaml', yaml('user: crashing'))
  expect(await run('apply --yes --json shop/', 1)).toContain(`"outcome": "${outcome}"`)
})

describe('the name of a service', () => {
  const yaml =
    'name: shop\nservices: {api: {image: localhost/a, depends_on: [web]}, web: {image: localhost/a}, worker: {image: localhost/a, scale: 2}}'

  it("means its unit in the project's directory, except for destroy", async () => {
    const { run, cluster } = await open({ 'compose.yaml': yaml })
    await run('apply --yes .')
    for (const index of [0, 1, 2] as const) cluster.say(index, 'shop-web.service', 'hello')
    expect(await run('logs web')).toContain('hello')
    expect(await run('restart --yes web worker')).toMatch(/shop-web.service\) was restarted.*shop-worker@2/s)
    expect(await run('exec web -- cat', 3)).toBe('')
    await run('status web')
    expect(await run('destroy --yes web', 1)).toContain('Did you mean shop-web.service?')
  })

  it.each([
    ['logs web', 1, 'shop-web.service'],
    ['restart --yes worker', 1, 'shop-worker@.service'],
    ['exec web -- cat', 255, 'shop-web.service'],
    ['up', 2, 'apply'],
    ['down', 2, 'destroy'],
  ])('gets a suggestion elsewhere: %s', async (line, code, meant) => {
    const { run } = await open({ 'shop/compose.yaml': yaml })
    await run('apply --yes shop/')
    expect(await run(line, code)).toContain(`Did you mean ${meant}?`)
  })

  it('restarts after its dependencies when the whole project does', async () => {
    const { run } = await open({ 'shop/compose.yaml': yaml })
    await run('apply --yes shop/')
    expect(await run('restart --yes shop/')).toMatch(
      /shop-web.service\) was restarted.*shop-api.service\) was restarted/s,
    )
  })
})

describe('lint', () => {
  const conf = '# resolver 127.0.0.11;\nserver 127.0.0.110;\nresolver 127.0.0.11 valid=5s;\n'
  it.each<[string, Record<string, string>, string]>([
    [
      'a mounted file',
      { 'compose.yaml': 'services: {a: {image: a, volumes: [./conf:/c:ro]}}', 'conf/a': conf },
      'conf/a:3',
    ],
    [
      'a writable mount',
      { 'compose.yaml': 'services: {a: {image: a, volumes: [./conf:/c]}}', 'conf/a': conf },
      'conf/a:3',
    ],
    ['a build context', { 'compose.yaml': 'services: {a: {build: .}}', Dockerfile: 'FROM scratch', a: conf }, 'a:3'],
    [
      'a config',
      {
        'compose.yaml':
          'services: {a: {image: a, configs: [c]}}\nconfigs:\n  c:\n    content: |\n      resolver 127.0.0.11;',
      },
      'compose.yaml:5',
    ],
    [
      '.env',
      { 'compose.yaml': 'services: {a: {image: a, environment: [DNS]}}', '.env': '\nDNS=127.0.0.11:53' },
      '.env:2',
    ],
  ])("gives the line of Docker's resolver in %s", async (_, files, place) => {
    const { run } = await open(Object.fromEntries(Object.entries(files).map(([path, text]) => [`shop/${path}`, text])))
    expect((await run('lint shop/')).match(/^\S+(?=:1: warning.*127)/gm)).toEqual([`shop/${place}`])
  })

  it('finds nothing in an ordinary project', async () => {
    const { run } = await open({
      'shop/compose.yaml': 'services: {db: {image: postgres, environment: [POSTGRES_PASSWORD]}}',
      'shop/.env': 'POSTGRES_PASSWORD=open-sesame',
    })
    expect(await run('lint --output json shop/')).toBe('[]\n')
  })
})

describe("a Dockerfile that starts from another service's build", () => {
  const project = {
    'shop/compose.yaml': 'services: {app: {build: app}, base: {build: {context: base, tags: [mybase]}}}',
    'shop/app/Dockerfile': 'FROM mybase',
    'shop/base/Dockerfile': 'FROM scratch',
  }

  it('is built again when that build changes', async () => {
    const { run, world } = await open(project)
    await run('apply --yes shop/')
    world.files.set('shop/base/Dockerfile', 'FROM scratch\nENV A=1')
    expect(await run('apply --yes shop/')).toMatch(
      /shop-app-build.service +restart.*shop-app.service +restart.*is done/s,
    )
  })

  it('is refused in a cycle', async () => {
    const { run } = await open({ ...project, 'shop/base/Dockerfile': 'FROM localhost/shop-app' })
    expect(await run('apply --yes shop/', 1)).toMatch(/compose.yaml:1: .*this build needs its own image/)
  })
})

describe('beside a writable mount of the whole project', () => {
  const project = (web: string) => ({
    'shop/compose.yaml': `services:
  app: {image: localhost/app, volumes: [".:/app"]}
  web: {image: localhost/web, ${web}}
configs: {inline: {content: hello}, file: {file: nginx/a.conf}}`,
    'shop/nginx/a.conf': 'a',
  })

  it('configs and read-only mounts are accepted', async () => {
    const { run } = await open(project('configs: [inline, file], volumes: ["./nginx:/n:ro"]'))
    expect(await run('apply --yes shop/')).toContain('is done')
  })

  it('another writable mount is refused', async () => {
    const { run } = await open(project('volumes: ["./nginx:/n"]'))
    expect(await run('apply --yes shop/', 1)).toMatch(
      /compose.yaml:3: .*nginx lies inside the whole directory.*mount only its subdirectories/s,
    )
  })
})

describe('a project with data', () => {
  const project = (web: string, db = '') => `services:
  web: {image: localhost/web, restart: always, ${web}}
  db: {image: localhost/db, restart: always, volumes: ["data:/data"], ${db}}
volumes: {data: {}}`

  it('scales between one replica and two, in both directions', async () => {
    const { run, world } = await open({})
    for (const replicas of [1, 2, 1]) {
      world.files.set('shop/compose.yaml', project(`deploy: {replicas: ${replicas}}`))
      expect(await run('apply --yes --prune shop/')).toContain('is done')
    }
  })

  it('is not told to leave its data if one of its own services is in the way', async () => {
    const { run, world } = await open({ 'shop/compose.yaml': project('', 'ports: ["80:80"]') })
    await run('apply --yes shop/')
    world.files.set(
      'shop/compose.yaml',
      project('x-fleet: {Conflicts: shop-db.service}', 'ports: ["80:80"]').replace('web:', 'new:'),
    )
    expect(await run('apply --yes --prune shop/', 1)).toMatch(/^(?!.*--leave-data).*would fit on no machine/s)
  })
})
