/** docs/own-program.md on packaged machines, typed on a laptop, with a program of 100 MB. */
import { cpSync } from 'node:fs'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { programs } from '../src/repository.ts'
import { until } from '../src/until.ts'
import { type GuideLab, lastLine, openPackagedCluster } from './guide.ts'
import { untilProblems } from './remedy.ts'
import { node } from './web-load.ts'

const blocks = readMarkedBlocks('own-program.md')
const block = (mark: string): string => blocks.get(mark) ?? 'false'
const [members, laptop, newMachine] = [['m1', 'm2', 'm3'], 'm4', 'm5']
const copies = '/var/lib/fleet/large-files'
let cluster: GuideLab

/** Runs a script as an ordinary user of the laptop. The output has both streams. */
const tryOnLaptop = (script: string) =>
  cluster.lab.exec(laptop, ['runuser', '--login', 'ann', '--command', 'bash -eu 2>&1'], {
    input: script,
    timeoutMs: 300_000,
  })

async function onLaptop(script: string): Promise<string> {
  const { code, stdout } = await tryOnLaptop(script)
  expect(code, `${script}\n${stdout}`).toBe(0)
  return stdout
}

const write = (path: string, text = block(`file:${path}`)): string =>
  `install -Dm644 /dev/stdin ${path} <<'END'\n${text}\nEND`

/** Writes `hello/server`, which answers with the SHA-256 of its own 100 MB. Resolves to that hash. */
async function buildProgram(): Promise<string> {
  const server = `require("http").createServer((_, response) => response.end(process.argv[1])).listen(process.env.PORT)`
  const script = `#!/bin/sh\nexec ${node} -e '${server}' "$(sha256sum < "$0" | cut -c1-64)"`
  const payload = '(head -c 1 /dev/zero; head -c 100000000 /dev/urandom) >> hello/server; chmod 755 hello/server'
  return (await onLaptop(`${write('hello/server', script)}\n${payload}; sha256sum hello/server`)).slice(0, 64)
}

/** Runs a script on the laptop while a client on m1 follows the ready instances. Fails if the client loses a request. */
async function underLoad(script: string) {
  const wait = 'touch /run/loading; until rm /run/enough 2>/dev/null; do sleep 0.2; done; rm /run/loading'
  const load = cluster.sh('m1', `${node} download/examples/under-load.mjs hello@ sh -c '${wait}' 2>&1`)
  await cluster.sh('m1', 'until test -e /run/loading; do sleep 0.2; done')
  const output = await onLaptop(script).finally(() => cluster.sh('m1', 'touch /run/enough'))
  const answers = await load
  expect(answers).toMatch(/\d{2,} requests, 0 failed/)
  return { output, versions: answers.match(/[0-9a-f]{64}/g) }
}

const untilHealthy = () => untilProblems(cluster, 'm2', 'no problems', ({ length }) => length === 0)
const versions: string[] = []

beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 3, spare: 2 })
  cpSync(programs.examples, `${cluster.downloads}/examples`, { recursive: true })
  await cluster.sh(laptop, 'useradd --create-home --shell /bin/bash ann')
  await until(() => cluster.sh('m1', 'fleetctl store'), {
    what: 'three voters',
    is: (text) => text.includes('tolerates 1'),
  })
  await onLaptop(lastLine(await cluster.sh('m1', 'fleetctl auth login-line ann --role admin')))
  await onLaptop(write('hello/hello@.service'))
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())
beforeEach(({ onTestFailed }) =>
  onTestFailed(async () => console.error((await tryOnLaptop('fleetctl status || fleetctl events')).stdout)),
)

it('a program of 100 MB is applied from a laptop, and reaches every member', async () => {
  versions.push(await buildProgram())
  const output = await onLaptop(block('own:apply'))
  console.info(output)
  expect(output).toMatch(/To upload: 95\.4M \(server\).*Uploaded 95\.4M/s)
  for (const member of members) expect(await cluster.sh(member, `ls ${copies}`)).toBe(`${versions[0]}\n`)
})

it('its update and its rollback lose no request, and the rollback uploads nothing', async () => {
  versions.push(await buildProgram())
  expect((await underLoad(block('own:update'))).versions).toEqual(versions)
  const rollback = await underLoad(block('own:rollback'))
  expect(rollback.versions).toEqual(versions.toReversed())
  expect(rollback.output).not.toContain('Upload')
})

it('it starts on a new machine after the loss of any member', async () => {
  const { lab, sh } = cluster
  await sh(newMachine, lastLine(await onLaptop('fleetctl token create')))
  const unit = `[Service]\nExecStart=\${FLEET_FILES}/server\nEnvironment=PORT=8080\n[X-Fleet]\nFile=server\nMinReadySec=0\nMachineID=${await sh(newMachine, 'cat /etc/machine-id')}`
  await onLaptop(`${write('pinned/pinned.service', unit)}\ncp hello/server pinned/; fleetctl scale --yes hello@ 0`)
  await until(() => onLaptop('fleetctl list-machines'), {
    what: 'the new machine',
    is: (list) => list.includes('node5'),
  })
  const ask = `${node} -e 'fetch("http://127.0.0.1:8080").then((answer) => answer.text()).then(console.log, () => {})'`
  for (const member of members) {
    await lab.kill(member)
    await until(() => tryOnLaptop('fleetctl list-units'), { what: 'a leader', is: ({ code }) => code === 0 })
    expect(await onLaptop('fleetctl apply --yes pinned/')).not.toContain('Upload')
    await until(() => sh(newMachine, ask), { what: 'the program', is: (answer) => answer === `${versions[1]}\n` })
    await onLaptop('fleetctl destroy --yes pinned/')
    await sh(newMachine, `rm -r ${copies} /var/lib/fleet/files`)
    await lab.boot(member)
    await untilHealthy()
  }
})

it('full disks on two members refuse the apply, which succeeds when one has room again', async () => {
  const { sh } = cluster
  await buildProgram()
  for (const member of ['m2', 'm3']) await sh(member, `mount -t tmpfs -o size=1100M,mode=700 full ${copies}`)
  const { code, stdout } = await tryOnLaptop('fleetctl apply --yes hello/')
  console.info(stdout)
  expect([code, stdout]).toEqual([
    1,
    expect.stringMatching(/hello\/hello@\.service:7: server: .*node[23].*but the disk has/s),
  ])
  await sh('m2', `umount ${copies}`)
  await onLaptop('fleetctl apply --yes hello/')
  await untilProblems(cluster, 'm1', 'a missing copy', ([first]) =>
    /on only 2 of the members/.test(first?.message ?? ''),
  )
  await sh('m3', `umount ${copies}`)
  await untilHealthy()
})

it('an application whose files no member has is reported, and the same apply uploads them', async () => {
  for (const member of members) await cluster.sh(member, `systemctl stop fleetd; rm -r ${copies}`)
  await Promise.all(members.map((member) => cluster.sh(member, 'systemctl start fleetd')))
  await untilProblems(cluster, 'm1', 'the loss', (all) =>
    all.some(({ message }) => message.includes('no member has its file server')),
  )
  expect(await onLaptop('fleetctl apply --yes hello/')).toMatch(/has this content already.*Uploaded 95\.4M/s)
  await untilHealthy()
})

it('a directory of 3,000 files and 30 MB runs, and a changed file uploads one archive', async () => {
  const main = `console.log("modules:", require("fs").readdirSync(__dirname + "/node_modules").length); setInterval(() => {}, 1e6)`
  await onLaptop(`${write('api/api.service', block('file:api/api.service').replace('/usr/bin/node', node))}
${write('api/app/main.js', main)}
    mkdir api/app/node_modules; head -c 30000000 /dev/urandom | split --bytes=10000 --suffix-length=4 - api/app/node_modules/
    chmod -R o+rX api; fleetctl apply --yes api/`)
  expect(await onLaptop('fleetctl logs api')).toContain('modules: 3000')
  const { stdout } = await tryOnLaptop('echo >> api/app/node_modules/aaaa; fleetctl diff api/')
  expect(stdout).toMatch(/To upload: (?:[\d.]+K|[1-4](?:\.\d)?M) \(app\/\)/)
})
