/** What goes wrong with containers, and what `start`, `status` and `why` say of it. All units go to m1. */
import { rmSync, writeFileSync } from 'node:fs'
import { beforeEach, expect, it, onTestFinished } from 'vitest'
import { fleetctl, fleetctlDone, freshCluster, idOf, scenarioNames, theLab } from '../e2e/scenario.ts'
import { until } from '../src/until.ts'

const isDocker = process.env['CLUSTER_LAB_CONTAINERS'] !== 'podman'
const onM1 = (script: string): Promise<string> => theLab().run('m1', ['sh', '-c', script])
const afterwards = (script: string): void => onTestFinished(async () => void (await onM1(script)))
const pinned = (text: string): string => `${text}\n[X-Fleet]\nMachineID=${idOf('m1')}\n`
const service = (lines: string) => ({ files: { 'box.service': pinned(`[Service]\n${lines}`) } })
const quadlet = (lines: string) => ({ files: { 'box.container': pinned(`[Container]\n${lines}`) } })
const agent = 'quay.io/datadog/docker-dd-agent'
const forgetAgent = `docker rm -f dd-agent; docker rmi -f ${agent} datadog/docker-dd-agent; true`

/** Starts the image as people with this engine would. */
const start = (image: string, flags = '') =>
  isDocker
    ? fleetctl(`start ${flags} box`, service(`ExecStart=/usr/bin/docker run --rm -e API_KEY=1 ${image}`))
    : fleetctl(`start ${flags} box.container`, quadlet(`Image=${image}\nEnvironment=API_KEY=1`))

async function untilSaid(words: RegExp, commands = ['why box', 'status box', 'status --output json']): Promise<void> {
  for (const command of commands) {
    await until(() => fleetctl(command), {
      what: `"${command}" says ${words}`,
      timeoutMs: 60_000,
      everyMs: 1000,
      is: ({ stdout, stderr }) => words.test(`${stdout}${stderr}`.replace(/\s+/g, ' ')),
    })
  }
}

beforeEach(freshCluster)

it('containers: a unit is "pulling" until its image is there', async () => {
  const hold = `${scenarioNames.runtimeFolder}/images/hold`
  await onM1(forgetAgent)
  writeFileSync(hold, '')
  onTestFinished(() => rmSync(hold, { force: true }))
  await start(agent, '--no-block')
  await untilSaid(/pulling/, ['list-units', 'why box', 'status box'])
  await untilSaid(/"pulling": ?1/, ['status --output json'])
  rmSync(hold)
  await untilSaid(/active running/, ['list-units'])
})

it('containers: an image that does not exist', async () => {
  expect((await start('quay.io/nobody/nothing')).code).toBe(1)
  await untilSaid(/its image quay.io\/nobody\/nothing does not exist/)
})

it('containers: a unit that restarts for ever keeps its reason during the next run', async () => {
  // The third run never gets further.
  const count = "ExecStartPre=/bin/sh -c 'mkdir /run/box-1 || mkdir /run/box-2 || exec sleep infinity'"
  const run = 'ExecStart=/usr/bin/docker run --rm quay.io/nobody/nothing'
  expect((await fleetctl('start box', service(`${count}\n${run}\nRestart=always`))).code).toBe(1)
  await until(() => theLab().exec('m1', ['pgrep', '-fx', 'sleep infinity']), {
    what: 'the third run',
    is: ({ code }) => code === 0,
  })
  await untilSaid(/its image quay.io\/nobody\/nothing does not exist/)
})

it('containers: a disk that is full while the image is fetched; with room the next start works', async () => {
  const downloads = isDocker ? '/var/lib/docker/tmp' : '/var/tmp'
  // No other test has this image. A container that one leaves behind would keep its layers on the machine.
  const image = 'quay.io/library/memcached'
  await onM1(`mount -t tmpfs -o size=4k full ${downloads} && echo > ${downloads}/filler`)
  try {
    expect(await start(image)).toMatchObject({ code: 1 })
    await untilSaid(/the disk for containers is full/)
  } finally {
    await onM1(`umount --lazy ${downloads}`)
  }
  expect(await start(image)).toMatchObject({ code: 0 })
})

it('containers: a name or a port that is taken; the stranger runs on', async () => {
  afterwards('docker rm -f stranger')
  const run = 'docker run -d --name stranger -p 8077:80 nginx'
  await onM1(`systemd-run --wait --quiet -p KillMode=process env -u INVOCATION_ID ${run}`)
  await fleetctl('start box', service('ExecStart=/usr/bin/docker run --rm --name stranger nginx'))
  await untilSaid(/another container on this machine has its name/)
  await fleetctl('start --replace box', service('ExecStart=/usr/bin/docker run --rm -p 8077:80 nginx'))
  await untilSaid(/a port that it publishes is taken/, ['why box'])
  expect(await onM1('docker ps --format {{.Names}}')).toContain('stranger\n')
})

it('containers: an engine that is missing', async () => {
  await fleetctl('start box', service('ExecStart=/opt/bin/docker run --rm nginx'))
  await untilSaid(/\/opt\/bin\/docker is not on this machine/)
})

it.runIf(isDocker)('containers: an engine that is down', async () => {
  afterwards('systemctl start docker')
  await onM1('systemctl stop docker.socket docker')
  expect((await start('nginx')).code).toBe(1)
  await untilSaid(/docker does not run on this machine/)
})

it.runIf(!isDocker)('containers: a secret that the machine has not', async () => {
  expect((await fleetctl('start box.container', quadlet('Image=docker.io/library/nginx\nSecret=key'))).code).toBe(1)
  await untilSaid(/a secret that it needs is not on this machine/)
})

// PID 1 of a container gets no signal that it has not asked for.
it.each([
  ['has no name', 'ExecStart=/usr/bin/docker run busybox sleep 77777'],
  ['is named by a shell', "ExecStart=/bin/sh -c 'exec docker run --name box-$$$$ busybox sleep 77777'"],
  [
    'is made first, then started',
    'ExecStartPre=/usr/bin/docker create --rm --name made busybox sleep 77777\nExecStart=/usr/bin/docker start -a made',
  ],
])('containers: one that %s and ignores TERM has ended when its unit counts as stopped', async (_how, lines) => {
  const sleepers = async () => (await theLab().exec('m1', ['pgrep', '-c', '-fx', 'sleep 77777'])).stdout
  await fleetctlDone('start box', service(`${lines}\nTimeoutStopSec=5`))
  await until(sleepers, { what: 'the container runs', is: (count) => count === '1\n' })
  await fleetctl('stop box')
  expect(await sleepers()).toBe('0\n')
})
