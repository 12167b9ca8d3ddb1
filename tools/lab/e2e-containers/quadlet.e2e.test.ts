/** podman's Quadlet files in a cluster: a folder is one thing, also for a podman that knows no Quadlet. */
import { beforeEach, describe, expect, it } from 'vitest'
import { fleetctlDone, freshCluster, idOf, theLab } from '../e2e/scenario.ts'
import { until } from '../src/until.ts'
import { addressOf, pageAt, theOnePlaceOf, whereRuns } from './containers.ts'

const shopOn = (machine: string): string => `http://${addressOf(machine)}:8090/`

/** The folder is on m1, whichever machine its containers are on. */
const inFolder = (script: string): Promise<string> => theLab().run('m1', ['sh', '-c', `cd /tmp/shop && ${script}`])

async function writeOnM1(folder: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, input] of Object.entries(files)) {
    await theLab().run('m1', ['sh', '-c', 'mkdir -p "$1"; cat > "$1/$2"', 'sh', folder, name], { input })
  }
}

/** What the container serves at a port of its machine. */
const pageOf = async (container: string, port: number): Promise<string> =>
  pageAt(`http://${addressOf(await theOnePlaceOf(container))}:${port}/`)

const nginx = '[Container]\nImage=docker.io/library/nginx\n'

describe.skipIf(process.env['CLUSTER_LAB_CONTAINERS'] !== 'podman')('a folder of Quadlet files', () => {
  beforeEach(freshCluster)

  it('containers: is started, updated, moved and destroyed by one command each', async () => {
    await theLab().run('m1', ['cp', '-r', '/opt/cluster/examples/containers/shop', '/tmp/'])
    await inFolder("printf '[X-Fleet]\\nSticky=no\\n' >> data.volume")
    await fleetctlDone('start /tmp/shop/', { timeoutMs: 200_000 })
    const place = await theOnePlaceOf('systemd-web')
    expect(await whereRuns('systemd-db')).toEqual([place])
    expect(await pageAt(shopOn(place))).toBe('The shop is open.\n')

    await inFolder('echo "The shop is closed." > pages/index.html')
    await fleetctlDone('start --replace --yes /tmp/shop/', { timeoutMs: 200_000 })
    await until(() => pageAt(shopOn(place)), {
      what: 'the new page',
      timeoutMs: 60_000,
      is: (page) => page === 'The shop is closed.\n',
    })

    await fleetctlDone(`drain --yes ${idOf(place)}`, { timeoutMs: 200_000 })
    const next = await theOnePlaceOf('systemd-web', { not: place })
    expect(await theOnePlaceOf('systemd-db')).toBe(next)
    expect(await pageAt(shopOn(next))).toBe('The shop is closed.\n')
    await fleetctlDone(`uncordon ${idOf(place)}`)

    await fleetctlDone('destroy --yes /tmp/shop/')
    expect([await whereRuns('systemd-web'), await whereRuns('systemd-db')]).toEqual([[], []])
  })

  it('containers: a pod brings its containers, one of them by an .image file and healthy before it counts', async () => {
    await writeOnM1('/tmp/pod', {
      'app.pod': '[Pod]\nPublishPort=8091:80\n',
      'front.container': `${nginx}Pod=app.pod\n`,
      'redis.image': '[Image]\nImage=docker.io/library/redis\n',
      'cache.container':
        '[Container]\nImage=redis.image\nPod=app.pod\nNotify=healthy\nHealthCmd=mkdir /once || mkdir -p /twice; ls /twice\n',
    })
    await fleetctlDone('start /tmp/pod/app.pod', { timeoutMs: 200_000 })
    await theLab().run(await theOnePlaceOf('systemd-cache'), ['podman', 'exec', 'systemd-cache', 'ls', '/twice'])
    expect(await pageOf('systemd-front', 8091)).toMatch(/^nginx in /)
    await fleetctlDone('destroy /tmp/pod/app.pod')
    expect([await whereRuns('systemd-front'), await whereRuns('systemd-app-infra')]).toEqual([[], []])
  })

  it('containers: the only container of a pod restarts in the same pod, on request and after a crash', async () => {
    await writeOnM1('/tmp/solo', {
      'solo.pod': '[Pod]\nPublishPort=8093:80\n',
      'only.container': `${nginx}Pod=solo.pod\n[Service]\nRestart=always\n`,
    })
    await fleetctlDone('start /tmp/solo/solo.pod', { timeoutMs: 200_000 })
    const machine = await theOnePlaceOf('systemd-only')
    const runOf = (unit: string) =>
      theLab().run(machine, ['systemctl', 'show', '--property=InvocationID,ActiveState', unit])
    const pod = await runOf('solo-pod')
    await fleetctlDone('restart only.service')
    const crashed = await runOf('only')
    await theLab().run(machine, ['podman', 'kill', 'systemd-only'])
    await expect.poll(async () => (await runOf('only')).replace(crashed, ''), { timeout: 60_000 }).toContain('=active')
    expect([await pageOf('systemd-only', 8093), await runOf('solo-pod')]).toEqual([
      expect.stringMatching(/^nginx/),
      pod,
    ])
    await fleetctlDone('destroy /tmp/solo/solo.pod')
  })

  it('containers: a .kube file runs the YAML beside it', async () => {
    const container = '{ name: web, image: docker.io/library/nginx, ports: [{ containerPort: 80, hostPort: 8092 }] }'
    await writeOnM1('/tmp/kube', {
      'site.kube': '[Kube]\nYaml=site.yaml\n',
      'site.yaml': `apiVersion: v1\nkind: Pod\nmetadata: { name: site }\nspec: { containers: [${container}] }\n`,
    })
    await fleetctlDone('start /tmp/kube/site.kube')
    expect(await pageOf('site-web', 8092)).toMatch(/^nginx in /)
    await fleetctlDone('destroy /tmp/kube/site.kube')
    expect(await whereRuns('site-web')).toEqual([])
  })

  it('containers: an image is built of the folder, anew when that changes, and where the folder goes after a power cut', async () => {
    await writeOnM1('/tmp/own', {
      'own.build': '[Build]\nImageTag=localhost/own\nSetWorkingDirectory=unit\n',
      Containerfile: 'FROM docker.io/library/busybox\nCOPY index.html /www/\nCMD ["httpd", "-f", "-h", "/www"]\n',
      'index.html': 'first\n'.repeat(2000),
      'own.container': '[Container]\nImage=own.build\nPublishPort=8093:80\nRunInit=yes\n',
    })
    await fleetctlDone('start /tmp/own/own.container')
    expect(await pageOf('systemd-own', 8093)).toBe('first\n'.repeat(2000))
    await writeOnM1('/tmp/own', { 'index.html': 'second\n' })
    await fleetctlDone('start --replace /tmp/own/own.container')
    expect(await pageOf('systemd-own', 8093)).toBe('second\n')
    const lost = await theOnePlaceOf('systemd-own')
    await theLab().kill(lost)
    expect(await pageOf('systemd-own', 8093)).toBe('second\n')
  })
})
