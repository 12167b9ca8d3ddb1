import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { ok } from '@cluster/prelude'
import { expandCommandArguments } from '@cluster/unit-file'
import { parseEnvironmentFile, parseExecLine } from '@cluster/unit-file/internal'
import { describe, expect, it, onTestFinished } from 'vitest'
import { readServiceOptions } from './confinement.ts'
import { withStableAddresses } from './container-addresses.ts'
import { stripLocalUnitEdits } from './container-cleanup.ts'

const run = 'ExecStart=/usr/bin/podman run --name web --sdnotify=conmon'

it.each([
  `${run} --network shop_default:alias=web§ --network=other§ nginx`,
  `${run} --network host nginx --network x`,
  `${run} --network container:db nginx`,
  'ExecStartPre=/usr/bin/podman pod create --infra-name a-infra --network back§ --name a',
  'ExecStart=/usr/bin/podman run --name unawaited --network back nginx',
  'ExecStart=/usr/bin/docker run --name web --network back nginx',
  `${run.replace('=', '=+')} --network back nginx`,
])('%j asks for its addresses at §, and its own text comes back', (line) => {
  const text = `[Service]\n${line.replaceAll('§', '')}\n`
  const local = withStableAddresses(text)
  expect(local.split('\n')[1]?.replace(/\$\{FLEET_ADDRESS_\d\}/g, '§')).toBe(line)
  expect(Buffer.from(stripLocalUnitEdits(Buffer.from(local))).toString()).toBe(text)
})

it('keeps the record of a network when the container joins another one before it', () => {
  const recordsOf = (networks: string) =>
    withStableAddresses(`[Service]\n${run} ${networks} nginx\n`).match(/^EnvironmentFile=.*/gm)
  expect(recordsOf('--network back --network front')?.[1]).toBe(recordsOf('--network front')?.[0])
})

describe('the next start', () => {
  const first = { NETWORK: 'bridge id1 podman1', OWN: 'back 10.89.0.5 aa:bb', OTHERS: '' }

  /** Runs the added commands against a podman that answers from its environment. */
  function open(network: string) {
    const directory = mkdtempSync(`${tmpdir()}/addresses-`)
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const write = (name: string, script: string) =>
      writeFileSync(`${directory}/${name}`, `#!/bin/sh\n${script}`, { mode: 0o755 })
    write('ip', `echo "$@" > ${directory}/link`)
    write(
      'podman',
      `case "$*" in
        *Driver*) echo $NETWORK;;
        network*) set -- $NETWORK; echo $2;;
        ps*) echo web; [ -z "$OTHERS" ] || echo other;;
        *other) echo "$OTHERS";;
        *) [ -n "$OWN" ] && echo "$OWN";;
      esac`,
    )
    const text = `[Service]\n${run.replace('/usr/bin', directory)} --network ${network} nginx\n`
    const options = readServiceOptions(withStableAddresses(text, directory))
    const commandOf = (key: string, variables = new Map<string, string>()) =>
      parseExecLine(options.find(({ name }) => name === key)?.value ?? '', ok).commands.flatMap((command) =>
        expandCommandArguments(command, variables),
      )
    /** Returns the value of `--network`. */
    function start(facts: Partial<typeof first>): string | undefined {
      const env = { ...first, ...facts, PATH: `${directory}:/usr/bin:/bin` }
      const execute = (key: string) => spawnSync('/bin/sh', commandOf(key).slice(1), { env })
      execute('ExecStartPre')
      const file = options.find(({ name }) => name === 'EnvironmentFile')?.value.slice(1) ?? ''
      const { environment } = parseEnvironmentFile(existsSync(file) ? readFileSync(file) : '')
      execute('ExecStartPost')
      return commandOf('ExecStart', new Map(environment)).at(-2)
    }
    return { start, link: () => readFileSync(`${directory}/link`, 'utf8') }
  }

  it.each<[string, string, Partial<typeof first>, Partial<typeof first>, string]>([
    ['asks for the addresses of the first', 'back', {}, {}, 'back:ip=10.89.0.5,mac=aa:bb'],
    [
      'asks for IPv6 too',
      'back:alias=a',
      { OWN: `${first.OWN} fd00::5` },
      {},
      'back:alias=a,ip=10.89.0.5,mac=aa:bb,ip6=fd00::5',
    ],
    ["keeps the unit's own address", 'back:ip=10.89.0.9', {}, {}, 'back:ip=10.89.0.9,mac=aa:bb'],
    ['is not misled by a similar address', 'back', {}, { OTHERS: 'back 10.89.0.50 cc' }, 'back:ip=10.89.0.5,mac=aa:bb'],
    ['lets podman choose if another container has the address', 'back', {}, { OTHERS: 'back 10.89.0.5 cc' }, 'back'],
    ['lets podman choose on a network that was created again', 'back', {}, { NETWORK: 'bridge id2 podman1' }, 'back'],
    ['lets podman choose on a network that is no bridge', 'back', { NETWORK: 'macvlan id1 eth0' }, {}, 'back'],
  ])('%s', (_, network, before, after, expected) => {
    const { start } = open(network)
    expect([start(before), start(after)]).toEqual([network, expected])
  })

  it('has the addresses also after a run that has ended at once, and fixes the address of the bridge', () => {
    const { start, link } = open('back')
    expect([{}, { OWN: '' }, {}].map(start).at(-1)).toBe('back:ip=10.89.0.5,mac=aa:bb')
    expect(link()).toMatch(/^link set dev podman1 address/)
  })
})
