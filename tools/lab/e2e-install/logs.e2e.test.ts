/** Logs and usage on packaged machines: two members, an agent, and a laptop that has logged in. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type GuideLab, lastLine, openPackagedCluster } from './guide.ts'

const [agent, laptop] = ['m3', 'm4']
let guideLab: GuideLab
let onAgent: string

beforeAll(async () => {
  guideLab = await openPackagedCluster({ members: 2, agents: 1, spare: 1 })
  await guideLab.sh(laptop, lastLine(await guideLab.sh('m2', 'fleetctl auth login-line ann --role admin')))
  onAgent = `[X-Fleet]\nMachineID=${(await guideLab.sh(agent, 'cat /etc/machine-id')).trim()}\n`
}, 600_000)
afterAll(() => guideLab?.[Symbol.asyncDispose]())

const write = (path: string, text: string) =>
  guideLab.sh(laptop, `mkdir -p "$(dirname ${path})"\ncat >${path} <<'END'\n${text}\nEND`)
const follow = (name: string) =>
  guideLab.sh(laptop, `fleetctl logs -f -n all --json ${name} </dev/null >followed 2>errors & echo $! >pid`)
const readers = async () =>
  (await guideLab.sh(agent, 'grep -lx journalctl /proc/[0-9]*/comm 2>/dev/null | wc -l; true').catch(() => '0')).trim()
const numbered = (json: string): string[] => json.match(/(?<="MESSAGE":")tick [^"]+/g)?.sort() ?? []

it('a followed log of an application misses and repeats no line during an update and restarts of fleetd', async () => {
  const { sh } = guideLab
  const unit = (version: number) =>
    `[Service]\nExecStart=/bin/sh -c 'for n in $$(seq 9999); do echo tick ${version} $$INVOCATION_ID $$n; echo tick ${version} $$INVOCATION_ID $$n.5; sleep 0.1; done'\n[X-Fleet]\nReplicas=3\nMinReadySec=1`
  await write('ticks/tick@.service', unit(1))
  await sh(laptop, 'fleetctl apply --yes ticks/')
  await follow('ticks/')
  await write('ticks/tick@.service', unit(2))
  await sh(laptop, 'fleetctl apply --yes ticks/')
  for (const machine of [agent, 'm2']) await sh(machine, 'systemctl restart fleetd')
  await until(() => sh(laptop, 'fleetctl list-units'), { what: 'the cluster', timeoutMs: 60_000, is: () => true })
  await sh(laptop, 'fleetctl destroy --yes ticks/')
  const journals = async () =>
    numbered(
      (await Promise.all(['m1', 'm2', agent].map((one) => sh(one, 'journalctl -o json -u "tick@*" || true')))).join(''),
    )
  const compare = async () => {
    const [followed, all] = [numbered(await sh(laptop, 'cat followed')), await journals()]
    const missing = all.filter((line) => !followed.includes(line))
    return { extraCount: followed.length - all.length, errors: await sh(laptop, 'cat errors'), missing }
  }
  await until(compare, {
    what: 'the lines of all journals',
    timeoutMs: 30_000,
    is: ({ extraCount, missing }) => extraCount === 0 && missing.length === 0,
  })
  const followed = numbered(await sh(laptop, 'cat followed'))
  expect(new Set(followed.map((line) => line.split(' ')[1]))).toEqual(new Set(['1', '2']))
  await sh(laptop, 'kill "$(cat pid)"')
  expect(numbered(await sh(laptop, 'fleetctl logs -n all --json ticks/'))).toEqual(followed)
  await until(readers, { what: 'the end of journalctl', is: (count) => count === '0' })
})

it('gives more lines than fit through the store, filters them, and shows escapes and invalid bytes harmlessly', async () => {
  const { sh } = guideLab
  const script = String.raw`seq 5000; printf "<3>\\033[31mred\\033[0m \\033]0;title\\007 \\377\\n"; head -c 10000000 /dev/zero | tr "\\0" x; echo; echo end`
  await write(
    'noisy.service',
    `[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c '${script}'\n${onAgent}`,
  )
  await sh(laptop, 'fleetctl start noisy.service')
  await until(() => sh(laptop, 'fleetctl logs -o cat noisy'), {
    what: 'the last line',
    is: (text) => /^end$/m.test(text),
  })
  expect(await sh(laptop, 'fleetctl logs -o cat -n all noisy | grep -cx "[0-9]*"')).toBe('5000\n')
  expect(await sh(laptop, 'fleetctl logs -o cat -n 2 --grep 499 noisy')).toBe('4998\n4999\n')
  expect(await sh(laptop, 'fleetctl logs -o cat --since 1h -p err noisy')).toBe('red <U+001B>]0;title<U+0007> \ufffd\n')
  expect(await sh(agent, 'fleetctl logs -o cat -n 1 --grep 5000 noisy')).toBe('5000\n')
})

it('a unit that floods its log, and a reader that never reads, leave the machines up and their memory bounded', async () => {
  const { sh } = guideLab
  await write(
    'flood.service',
    `[Service]\nLogRateLimitIntervalSec=0\nExecStart=/bin/sh -c 'yes $$(seq 200) | head -n 150000; exec sleep infinity'\n${onAgent}`,
  )
  const peaksKib = () =>
    Promise.all(
      ['m1', 'm2', agent].map(async (one) =>
        Number(
          /VmRSS:\s*(\d+)/.exec(await sh(one, 'cat /proc/$(systemctl show --value -p MainPID fleetd)/status'))?.[1],
        ),
      ),
    )
  const before = await peaksKib()
  await sh(
    laptop,
    `fleetctl start flood.service\nsystemd-run --unit=reader --setenv=HOME=/root sh -c 'fleetctl logs -f -n all flood | sleep infinity'`,
  )
  await until(() => sh(agent, 'cat /proc/$(systemctl show --value -p MainPID flood)/comm'), {
    what: 'the end of the flood',
    timeoutMs: 90_000,
    is: (name) => name === 'sleep\n',
  })
  expect(await readers()).toBe('1')
  for (const [at, kib] of (await peaksKib()).entries()) expect(kib - (before[at] ?? 0)).toBeLessThan(60_000)
  expect(await sh(laptop, 'fleetctl events --since 10m')).not.toMatch(/\blost\b/)
  await sh(laptop, 'systemctl stop reader')
  await until(readers, { what: 'the end of journalctl', is: (count) => count === '0' })
})

it('top and the metrics show what a unit on the agent uses', async () => {
  const { sh } = guideLab
  await write(
    'busy.service',
    `[Service]\nExecStart=/bin/sh -c 'while :; do seq 9999 >/dev/null; sleep 0.05; done'\n${onAgent}Memory=64M`,
  )
  await sh(laptop, 'fleetctl start busy.service')
  const [unit] = JSON.parse(await sh(laptop, 'fleetctl top --json busy'))
  expect(unit).toMatchObject({ unit: 'busy.service', reserved: { memory: 64 * 2 ** 20 }, restarts: 0 })
  // Whether systemd has the counters depends on the cgroups of the lab's host.
  const has = async (key: string) => /^\d+$/m.test(await sh(agent, `systemctl show --value -p ${key} busy`))
  expect([unit.cpu !== null, unit.memory > 0]).toEqual([await has('CPUUsageNSec'), await has('MemoryCurrent')])
  expect((await sh(laptop, 'fleetctl top --machines')).match(/^node\d\s+\d+%/gm)).toHaveLength(3)
  const scrape = `http.get({ socketPath: '/run/fleet.sock', path: '/metrics' }, (reply) => reply.pipe(process.stdout))`
  const metrics = await guideLab.lab.run('m1', ['/usr/lib/cluster/node/bin/node', '-e', scrape])
  expect(metrics).toMatch(/^fleet_unit_reserved_memory_bytes\{unit="busy.service".* 67108864$/m)
  await sh(laptop, 'fleetctl destroy --yes busy')
})

it('the certificate of an agent opens streams on the port for joins, and nothing else', async () => {
  const script = `const files = Object.fromEntries(Object.entries({ ca: 'ca.crt', cert: 'machine.crt', key: 'machine.key' }).map(([key, name]) => [key, fs.readFileSync('/var/lib/fleet/trust/' + name)]))
    for (const [path, tls] of [['/streams', files], ['/streams', { ca: files.ca }], ['/fleet/v1/units', files]])
      https.get('https://172.30.0.11:2381' + path, tls, ({ statusCode }) => console.log(statusCode)).on('response', (reply) => reply.resume())`
  const statuses = await guideLab.lab.run(agent, ['/usr/lib/cluster/node/bin/node', '-e', script])
  expect(statuses.trim().split('\n').sort()).toEqual(['401', '403', '426'])
})
