/** Three machines whose store holds a thousand keys of strangers below flannel's prefix. */
import { writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type OverlayHost, type OverlayLab, startProgram } from '../src/overlay/index.ts'
import { programs } from '../src/repository.ts'
import { until } from '../src/until.ts'
import { describeOverlay, networkOf, openLab, prefix, store } from './open-lab.ts'

const subnets = `${prefix}/subnets`
const numbers = [1, 2, 3] as const

const lease = (publicIp: string, mac: unknown, backendType = 'vxlan'): string =>
  JSON.stringify({ PublicIP: publicIp, BackendType: backendType, BackendData: { VtepMAC: mac } })

/** What a stranger writes who wants the packets of one machine, or an end of all: by turns, a thousand in all. */
function strangersKeys(victim: string, mac: string): readonly (readonly [key: string, value: string])[] {
  const part = victim.replace(/\.0-24$/, '')
  const other = '02:00:00:00:00:63'
  const deep = `${'['.repeat(20_000)}${']'.repeat(20_000)}`
  const kinds: readonly ((turn: number) => readonly [string, string])[] = [
    (turn) => [`\u001b]0;gotcha\u0007 ${turn}`, 'x'],
    (turn) => [`${part}.${turn + 1}-24`, lease('10.78.0.99', other)],
    (turn) => [`${part}.${turn}-32`, lease('10.78.0.99', other)],
    (turn) => [`10.5.0.0-${17 + (turn % 7)}`, lease('10.78.0.99', other)],
    (turn) => [`${part}.${(turn % 64) * 4}-30`, lease('10.78.0.99', other)],
    (turn) => [`10.6.${turn}.0-24`, `{"PublicIP":"10.78.0.12","BackendData":{"x":${turn < 5 ? deep : 1}}}`],
    (turn) => [`10.7.${turn}.0-24`, lease('10.78.0.99', other, 'x'.repeat(turn < 5 ? 60_000 : 100))],
    (turn) => [`10.5.${turn}.0-25`, lease('127.0.0.1', mac)],
    (turn) => [`10.5.${turn}.128-25`, lease('10.78.0.255', mac)],
    (turn) => [`10.5.${turn}.64-26`, lease('10.78.0.99', mac)],
  ]
  return Array.from({ length: 100 }, (_, turn) => kinds.map((kind) => kind(turn))).flat()
}

describeOverlay('a store full of hostile keys', () => {
  let lab: OverlayLab
  let before: readonly string[] = []
  const host = (number: 1 | 2 | 3): OverlayHost => lab.host(number)
  const isReached = (from: 1 | 2 | 3, to: 1 | 2 | 3): Promise<unknown> =>
    until(() => host(from).ping(host(to).containerAddress()), {
      what: `container ${to} answers ${from}`,
      is: ({ ok }) => ok,
    })

  beforeAll(async () => {
    lab = await openLab(numbers, networkOf({ Type: 'vxlan' }))
    await Promise.all([host(1).start(), host(2).start()])
    before = [host(1), host(2)].map((one) => one.variable('FLANNEL_SUBNET'))
    const own = await lab.store.list(subnets)
    const victim = own.find(({ value }) => value.includes('10.78.0.12'))
    const mac = /VtepMAC":"([^"]+)/.exec(victim?.value ?? '')?.[1] ?? ''
    await Promise.all([host(1).stop(), host(2).stop()])
    const keys = strangersKeys(victim?.key.slice(subnets.length + 1) ?? '', mac)
    const lanes = 100
    await Promise.all(
      Array.from({ length: lanes }, async (_, lane) => {
        for (const [name, value] of keys.filter((_key, index) => index % lanes === lane)) {
          const key = `${subnets}/${name}`
          if (own.every((one) => one.key !== key)) await lab.store.put(key, value)
        }
      }),
    )
    // etcd breaks off the connection over such a key of its v2 API: nobody can write one there.
    if (store.kind !== 'etcd-v2') await lab.store.put(`${subnets}/${'deep/'.repeat(1000)}key`, 'x')
    // The third machine was never there before.
    await Promise.all(numbers.map((number) => host(number).start()))
  })
  afterAll(async () => lab?.[Symbol.asyncDispose]())

  it('machines start, each in the subnet that it had, and packets flow between all', async () => {
    expect([host(1), host(2)].map((one) => one.variable('FLANNEL_SUBNET'))).toEqual(before)
    await Promise.all([isReached(1, 2), isReached(2, 3), isReached(3, 1)])
  })

  it('what is written while they run changes nothing', async () => {
    const [, , third = ''] = host(2).variable('FLANNEL_SUBNET').split('.')
    for (const name of [`10.5.${third}.128-25`, `10.5.${third}.0-28`, 'last'])
      await lab.store.put(`${subnets}/${name}`, lease('10.78.0.13', '02:00:00:00:00:63'))
    await isReached(1, 2)
    expect((await host(1).command(['plan'])).stdout).toBe('')
    expect(numbers.map((number) => host(number).isRunning())).toEqual([true, true, true])
  })

  it('the log says each kind once, in lines that a person can read', () => {
    for (const number of numbers) {
      const log = host(number).log().split('Created subnet manager').at(-1) ?? ''
      const told = log.split('\n').filter((line) => /lease refused|not a valid lease/.test(line))
      const kinds = told.map((line) => /reason=(.*?)( alike=\d+)?$/.exec(line)?.[1]?.replace(/\S*\d\S*/g, ''))
      expect(kinds.length).toBeGreaterThan(5)
      expect([...new Set(kinds)]).toEqual(kinds)
      expect(Math.max(...told.map(({ length }) => length))).toBeLessThan(500)
    }
  })

  it('a network over the store is refused, also when the store is given by name', async () => {
    await lab.router.ip(['addr add 10.9.0.5/32 dev lo'])
    await lab.store.put('/named/config', JSON.stringify({ Network: '10.9.0.0/16', Backend: { Type: 'vxlan', VNI: 9 } }))
    writeFileSync(`${lab.folder}/hosts`, '10.9.0.5 store.lab\n')
    const script = `mount --bind ${lab.folder}/hosts /etc/hosts; exec "$@"`
    const flags = [
      '--etcd-endpoints=http://store.lab:2379',
      '--etcd-prefix=/named',
      `--subnet-file=${lab.folder}/named`,
    ]
    const command = ['unshare', '--mount', 'sh', '-c', script, 'sh', process.execPath, programs.flanneld, ...flags]
    const flanneld = startProgram(host(1).network.inside(command), `${lab.folder}/named.log`)
    expect([await flanneld.ended, flanneld.log()]).toEqual([
      1,
      expect.stringContaining('Network 10.9.0.0/16 holds the address 10.9.0.5 of the store'),
    ])
  })

  it('status is for eyes, not for terminals', async () => {
    const { code, stdout } = await host(1).command(['status'])
    expect([code, stdout]).toEqual([0, expect.stringContaining('ready (running)')])
    expect(stdout).not.toMatch(/[^\P{C}\n\t]/u)
  })
})
