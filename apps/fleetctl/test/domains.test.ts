/** `Domain=` from a directory to the zone of each machine, and the addresses with which `apply` and `status` end. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of unit files
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import type { Zone } from '@cluster/dns'
import { edgeFiles, type ProbeDomain } from '@cluster/fleet-ops/internal'
import { createStreamCluster } from '@cluster/testing/support/stream-cluster'
import { describe, expect, it, onTestFinished } from 'vitest'
import { advance, fleetctlIn, worldAround } from './world.ts'

const service = (...fleet: string[]): string =>
  ['[Service]', 'ExecStart=/bin/serve', '[X-Fleet]', 'MinReadySec=0', 'DrainSec=0', ...fleet, ''].join('\n')
const shop = service('Port=admin:9000 http:8080', 'Domain=Shop.Example.org.')

async function open(files: Readonly<Record<string, string>>, options?: Parameters<typeof createStreamCluster>[0]) {
  const cluster = await createStreamCluster(options)
  const folder = mkdtempSync(`${tmpdir()}/domains-`)
  onTestFinished(async () => {
    await cluster[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true })
  })
  const world = worldAround(cluster)
  for (const [path, text] of Object.entries(files)) world.files.set(path, text)
  async function run(line: string, code = 0): Promise<string> {
    const { exit, stdout, stderr } = await fleetctlIn(world, line.split(' '), { env: { XDG_CONFIG_HOME: folder } })
    expect(exit, `${line}\n${stdout}${stderr}`).toBe(code)
    await advance(world)
    return stdout + stderr
  }
  const domains = () => {
    const zone: Zone = JSON.parse(cluster.machine(2).zoneText() ?? '').names
    const named = Object.entries(zone).filter(([name]) => name.includes('.'))
    return Object.fromEntries(named.map(([name, all]) => [name, all.map((one) => `${one.name}:${one.ports[0]?.port}`)]))
  }
  return { cluster, world, folder, run, domains }
}

describe('a domain', () => {
  it('leads to the port http of its ready instances, and stays while there is none', async () => {
    const { run, domains } = await open({ 'shop/web.service': shop })
    await run('apply --yes shop/')
    expect(domains()).toEqual({ 'shop.example.org': ['web:8080'] })
    await run('stop --yes web')
    expect(domains()).toEqual({ 'shop.example.org': [] })
    await run('destroy --yes shop/')
    expect(domains()).toEqual({})
  })

  it('changes without a restart, also if the unit ships its whole directory', async () => {
    const { cluster, world, run, domains } = await open({ 'shop/web.service': `${shop}File=.\n`, 'shop/app.js': '' })
    await run('apply --yes shop/')
    const readRuns = async () => (await cluster.client.listStates()).map(({ report }) => report?.invocation)
    const runs = await readRuns()
    world.files.set(
      'shop/web.service',
      `${service('Port=admin:9000 http:8080', 'Domain=bücher.example:admin')}File=.\n`,
    )
    expect(await run('apply --yes shop/')).toContain('Warning: shop will no longer serve shop.example.org.')
    expect([domains(), await readRuns()]).toEqual([{ 'xn--bcher-kva.example': ['web:9000'] }, runs])
    expect(runs).not.toContain(undefined)
  })

  it('is refused if another application has it, also with --force', async () => {
    const { run } = await open({
      'shop/web.service': shop,
      'blog/blog.service': service('Port=81', 'Domain=shop.example.org'),
    })
    await run('apply --yes shop/')
    expect(await run('apply --yes --force blog/', 1)).toContain(
      'shop.example.org is the domain of web.service, in the application shop',
    )
  })

  it.each(['exec true', 'http admin /'])(
    'needs a port that accepts connections, also with the check %s',
    async (check) => {
      let refusal: string | undefined = 'connection refused'
      const { run } = await open(
        { 'shop/web.service': `${shop}HealthCheck=${check}\nReadyTimeoutSec=3\n` },
        { health: (probe) => (probe.kind === 'tcp' && probe.port === 8080 ? refusal : undefined) },
      )
      expect(await run('apply --yes shop/', 1)).toContain('connection refused')
      refusal = undefined
      await run('apply --yes --retry shop/')
    },
  )

  it('is declared only by a revision', async () => {
    const { cluster, run, domains } = await open({ 'web.service': shop })
    expect(await run('start web.service', 1)).toContain('Domain=')
    await expect(
      cluster.wait(cluster.client.putUnit('web.service', { text: shop, targetState: 'launched' })),
    ).rejects.toThrow('Domain=')
    await cluster.clock.advance(2000)
    expect(domains()).toEqual({})
  })

  it.each([
    ['Port=80\nDomain=https://shop.example.org', 'write a public host name'],
    ['Port=80\nDomain=*.example.org', 'write a public host name'],
    ['Port=80\nDomain=db.cluster.internal', 'write a public host name'],
    ['Port=80\nDomain=10.0.0.1', 'write a public host name'],
    ['Port=80\nDomain=%p.example.org', 'cannot have a specifier'],
    ['Port=80\nDomain=a.example.org A.example.org', 'repeats a.example.org'],
    ['Port=80\nDomain=a.example.org:81', 'names no TCP port'],
    ['Port=80 dns:53/udp\nDomain=a.example.org:53', 'names no TCP port'],
    ['Port=80 dns:53/udp\nDomain=a.example.org:dns', 'names no TCP port'],
    ['Port=53/udp\nDomain=a.example.org', 'needs a TCP port'],
  ])('is refused in %j', async (lines, message) => {
    const { run } = await open({ 'shop/web.service': service(lines) })
    expect(await run('apply --yes shop/', 1)).toContain(message)
  })

  it('of a Compose service publishes its port', async () => {
    const compose = 'services:\n  web: {image: localhost/web, x-fleet: {Domain: "shop.example.org:8000"}}'
    const { run, domains } = await open({ 'shop/compose.yaml': compose })
    await run('apply --yes shop/')
    expect(domains()).toEqual({ 'shop.example.org': [expect.stringMatching(/^shop-web:\d{5}$/)] })
    expect(await run('cat shop-web.service')).toMatch(/PublishPort=\$\{PORT\w*\}:8000/)
  })
})

it('the edge puts a file into its data directory, so that it starts again before it has a certificate', () => {
  expect(edgeFiles['edge.service']).toMatch(
    /^ExecStartPre=\/usr\/bin\/touch %S\/edge\/\.keep$.*^StateDirectory=edge$/ms,
  )
})

describe('the addresses', () => {
  /** The fake computer reads no real files, so it gets the folder that `edge setup` writes. */
  async function openWithEdge() {
    const opened = await open({ 'shop/web.service': shop })
    const { world, folder, run, cluster } = opened
    const edge = `${folder}/fleetctl/clusters/local/edge`
    for (const [name, text] of Object.entries(edgeFiles)) world.files.set(`${edge}/${name}`, text)
    expect(await run(`edge setup --yes ${cluster.machine(1).id}`)).toContain('is the edge')
    expect(readFileSync(`${edge}/Caddyfile`, 'utf8')).toBe(edgeFiles['Caddyfile'])
    const bootIds = (await cluster.client.listKnownMachines()).map(({ bootId = '' }) => bootId)
    return { ...opened, own: bootIds[1] ?? '' }
  }

  it('say that a domain needs an edge', async () => {
    const { run } = await open({ 'shop/web.service': shop })
    expect(await run('apply --yes shop/')).toMatch(
      /\nweb\.cluster\.internal: 10\.0\.0\.\d:9000, http:\/\/10\.0\.0\.\d:8080\nshop\.example\.org is not served: no edge is ready\n {2}-> fleetctl edge setup MACHINE\n$/,
    )
    // The user's own proxy may serve it.
    expect(await run('status')).not.toContain('no edge')
  })

  it('are not vouched for by the status of the cluster, which reports a missing edge', async () => {
    const { run } = await openWithEdge()
    await run('apply --yes shop/')
    expect(await run('status')).toContain('were not tried; "fleetctl status shop/" tries them')
    await run('destroy --yes edge/')
    const output = await run('status', 1)
    expect(output).toMatch(/no edge serves shop\.example\.org\n.*fleetctl edge setup MACHINE/)
    expect(output).toContain('if you run your own proxy, destroy edge/, and remove the label edge=true')
  })

  it('need the name server of the edge machine, while another machine without one gets only a note', async () => {
    const { cluster, world, run } = await openWithEdge()
    const setNameServers = async (...all: readonly boolean[]) => {
      for (const [at, resolvesNames] of all.entries()) cluster.machine(at).fleet().reconfigure({ resolvesNames })
      await advance(world)
    }
    await setNameServers(true, true, true)
    expect(await run('status')).not.toContain('resolve')
    await setNameServers(true, true, false)
    expect(await run('status')).toMatch(/names: .* do not resolve on .*: fleetctl names setup/)
    await setNameServers(false, false, false)
    const output = await run('status', 1)
    expect(output).toMatch(/does not resolve the cluster's names, .* edge\.service\n.*fleetctl names setup/)
    expect(output).not.toContain('unlike')
  })

  it('go down with the only edge machine, as the plan of its reboot says', async () => {
    const { cluster, run } = await openWithEdge()
    const planOf = (index: number) => run(`reboot --dry-run ${cluster.machine(index).id}`)
    expect(await planOf(1)).toMatch(/Down while their machine reboots: edge\.service\.\n.*No domain answers/)
    expect(await planOf(2)).not.toContain('edge')
    await run(`machine label --yes ${cluster.machine(2).id} edge=true`)
    expect(await planOf(1)).not.toContain('edge')
  })

  it('end with the URL only if the domain reaches the edge, and has a certificate', async () => {
    const { world, run, own } = await openWithEdge()
    const address = '203.0.113.1'
    const works = { address, kind: 'tls', identity: own } as const
    world.probeDomain = async () => [works, { address: '2001:db8::1', kind: 'unreachable' }]
    for (const line of ['apply --yes shop/', 'status shop/'])
      expect(await run(line)).toMatch(/\nhttps:\/\/shop\.example\.org\n$/)

    const faults: [Awaited<ReturnType<ProbeDomain>>, string][] = [
      [[], 'has no address in DNS'],
      [[{ address, kind: 'unreachable' }], 'whose port 443 this computer cannot reach'],
      [
        [works, { address: '203.0.113.2', kind: 'tls', identity: 'Not found' }],
        'points at 203.0.113.2, which is not the edge',
      ],
      [[{ address, kind: 'no-tls', identity: undefined }], 'which is not the edge'],
      [[{ address, kind: 'no-tls', identity: own }], 'reaches the edge, but has no certificate'],
      [[{ ...works, failure: { status: 502 } }], 'a request for / gets the status 502'],
      [[{ ...works, failure: { status: undefined } }], 'no answer in time\n  -> check that the application answers'],
    ]
    for (const [answers, message] of faults) {
      world.probeDomain = async () => answers
      for (const output of [await run('apply --yes shop/'), await run('status shop/', 1)]) {
        expect(output).toContain(message)
        expect(output).not.toContain('https://shop')
      }
    }
  })

  it('an agent without the label is no instance of the edge, whatever it reports', async () => {
    const { cluster, run } = await open({ 'edge/edge.service': service('Global=true', 'MachineLabel=edge=true') })
    const [own, other] = [cluster.machine(0).id, cluster.machine(1).id]
    await run(`machine label --yes ${own} edge=true`)
    await run('apply --yes edge/')
    const key = '/_coreos.com/fleet/states/edge.service'
    const { value = '' } = (await cluster.store.get(`${key}/${own}`)) ?? {}
    await cluster.store.put(`${key}/${other}`, value.replaceAll(own, other), { ttlSeconds: 30 })
    expect(await run('status edge/')).toContain('1 of 1 ready')
  })

  it('edge setup takes its label back if the machine has no Caddy', async () => {
    const { cluster, world, folder, run } = await open({})
    for (const [name, text] of Object.entries(edgeFiles))
      world.files.set(`${folder}/fleetctl/clusters/local/edge/${name}`, text)
    cluster.hostPaths[1].set('/usr/bin/caddy', 'missing')
    expect(await run(`edge setup --yes ${cluster.machine(1).id}`, 1)).toMatch(
      /apt install caddy.*label was removed. To try again: fleetctl edge setup/s,
    )
    expect((await cluster.client.listKnownMachines())[1]?.metadata).toEqual({})
  })
})

it('apply and status warn of a changed file that the last start has not taken', async () => {
  const compose = 'services:\n  web: {image: localhost/web, restart: always, volumes: ["./app.conf:/app.conf"]}'
  const { cluster, world, run } = await open({ 'shop/compose.yaml': compose, 'shop/app.conf': 'one' })
  const report = (...conflicts: { path: string; checksum: string; record: string }[]) => {
    for (const index of [0, 1, 2] as const) cluster.machine(index).files.conflicts = conflicts
  }
  expect(await run('apply --yes shop/')).not.toContain('and stays')
  const record = '/r;x.state/ab.record.earlier'
  report(
    { path: '/shop/forged', checksum: 'ssh-ed25519 AAAA', record },
    { path: '/shop/forged', checksum: 'other', record: '/root/.ssh/authorized_keys' },
    { path: '/shop/app.conf', checksum: 'other', record },
  )
  world.files.set('shop/app.conf', 'two')
  for (const line of ['apply --yes shop/', 'status shop/', 'status'])
    expect(await run(line)).toMatch(/app.conf of shop-web.service was changed on .*\n.*echo other >> '\/r;x\.state/)
  expect(await run('status')).not.toContain('forged')
  report({ path: '/shop/app.conf', checksum: 'directory', record })
  world.files.set('shop/app.conf', 'three')
  expect(await run('apply --yes shop/')).toMatch(/app.conf of shop-web.service is a directory .*\n.*echo directory >> /)
  report()
  await run('restart shop-web')
  expect(await run('status')).not.toContain('and stays')
})

describe('a program that the machines lack', () => {
  const python = '[Service]\nExecStart=/usr/bin/python3 app.py\n[X-Fleet]\nMinReadySec=0\n'
  const script = '[Service]\nExecStart=${FLEET_FILES}/app\n[X-Fleet]\nMinReadySec=0\nFile=app\n'

  it.each([{ 'shop/web.service': python }, { 'shop/web.service': script, 'shop/app': '#!/usr/bin/python3 -u\n' }])(
    'is refused with the command that installs it, unless one machine has it (%#)',
    async (files) => {
      const { cluster, run } = await open(files)
      for (const paths of cluster.hostPaths) paths.set('/usr/bin/python3', 'missing')
      expect(await run('apply --yes shop/', 1)).toMatch(
        /web.service:2: .* starts \/usr\/bin\/python3, which none of its machines has\n.*\n.*--with python3/,
      )
      cluster.hostPaths[2].clear()
      await run('apply --yes shop/')
    },
  )

  it('is what a script with Windows line ends has', async () => {
    const { run } = await open({ 'shop/web.service': script, 'shop/app': '#!/bin/sh\r\n' })
    expect(await run('apply --yes shop/', 1)).toContain('app has Windows line ends')
  })
})
