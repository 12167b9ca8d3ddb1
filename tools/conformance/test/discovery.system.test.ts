/** Discovery and proxies between real processes, kvd and Debian's etcd in each other's place. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { freePort } from '@cluster/testing/support/free-port'
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { etcdCommand, kvdCommand, startServer } from '../src/server-process.ts'

const commands = { kvd: kvdCommand(resolve(import.meta.dirname, '../../..')), etcd: etcdCommand }
const hasEtcd = spawnSync('etcd', ['--version']).status === 0
const folder = mkdtempSync(join(tmpdir(), 'cluster-discovery-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

async function launch(kind: keyof typeof commands, name: string, discovery: string) {
  const [url, peerUrl] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`]
  const [program = '', ...first] = commands[kind]
  const flags = [
    ...['--name', name, '--data-dir', mkdtempSync(join(folder, name)), '--discovery', discovery],
    ...['--listen-client-urls', url, '--advertise-client-urls', url],
    ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
  ]
  const child = spawn(program, [...first, ...flags], { stdio: ['ignore', 'ignore', 'pipe'] })
  const ended = once(child, 'exit')
  let log = ''
  child.stderr.on('data', (text) => {
    log += text
  })
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await ended
  })
  /** Without an answer, the log says why. */
  const ask = (path: string, method = 'GET'): Promise<string> =>
    fetch(url + path, { method }).then(
      (answer) => answer.text(),
      () => log,
    )
  return { ask, log: () => log }
}

it.skipIf(!hasEtcd).each([
  { members: 'kvd', others: 'etcd' },
  { members: 'etcd', others: 'kvd' },
] as const)(
  '$members members meet at $others, and a surplus $others is their proxy (needs etcd)',
  async ({ members, others }) => {
    await using registry = await startServer({ command: commands[others], folder: join(folder, others) })
    const byHand = `${registry.clientUrl}/v2/keys/discovery/token`
    await fetch(`${byHand}/_config/size?value=2`, { method: 'PUT' })
    const url =
      others === 'etcd' ? byHand : await (await fetch(`${registry.clientUrl}/new?size=2`, { method: 'POST' })).text()
    const [a, b] = [await launch(members, 'a', url), await launch(members, 'b', url)]
    await expect.poll(() => a.ask('/v2/members')).toMatch(/("name":"[ab]".*){2}/)
    const { node } = JSON.parse(await (await fetch(url)).text())
    expect(node.nodes).toHaveLength(2)
    for (const { key } of node.nodes) expect(await a.ask('/v2/members')).toContain(`"id":"${key.replace(/.*\//, '')}"`)

    const proxy = await launch(others, 'c', url)
    await expect.poll(() => proxy.ask('/v2/keys/a?value=through', 'PUT')).toContain('"action":"set"')
    expect(proxy.log()).toContain('discovery cluster full, falling back to proxy')
    await expect.poll(() => b.ask('/v2/keys/a')).toContain('"value":"through"')
    const watch = proxy.ask('/v2/keys/b?wait=true&waitIndex=1')
    await expect.poll(() => b.ask('/v2/keys/b?value=seen', 'PUT')).toContain('"action":"set"')
    expect(await watch).toContain('"value":"seen"')
  },
)
