/** The commands with which the READMEs of fleetd and flanneld open. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { dirname } from 'node:path'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { describe, expect, it, onTestFinished } from 'vitest'
import { clusterMark } from '../src/local-cluster.ts'
import { killMarked, markedProcesses } from '../src/marked-processes.ts'
import { asUser, createFreshClone, isRoot, nobody } from './fresh-clone.ts'

const block = (app: string, step: string): string =>
  readMarkedBlocks(`../apps/${app}/README.md`).get(`${app}:${step}`)?.trim() ?? expect.unreachable()
const [startFleetd, startFlanneld] = [block('fleetd', 'start'), block('flanneld', 'start')]
const [fleetdIsUp, flanneldIsUp] = ['fleetctl list-machines\n', 'It runs until Ctrl-C']
const createClone = () => createFreshClone(['apps/fleetd', 'apps/fleetctl', 'apps/flanneld', 'apps/kvctl', 'tools/lab'])

describe('fleetd', () => {
  it('runs a unit without root, beside a second copy, and Ctrl-C or SIGTERM leaves no process and no file', async () => {
    const clone = await createClone()
    const first = await clone.start(startFleetd, fleetdIsUp)
    const second = await clone.start('env -C apps/fleetd npm start -- --host-name=other', fleetdIsUp)
    const tried = await clone.type(`${first.pasted}\n${block('fleetd', 'try')}`)
    expect(tried).toMatchObject({ code: 0, stdout: expect.stringContaining('hello.service') })
    const listUnits = async () => (await clone.type(`${first.pasted}\nfleetctl list-units`)).stdout
    await expect.poll(listUnits).toMatch(/^hello\.service\s.*\srunning/m)
    const other = await clone.type(`${second.pasted}\nfleetctl list-machines\nfleetctl list-units`)
    expect(other.stdout).toContain('other')
    expect(other.stdout).not.toContain('hello.service')

    const mark = clusterMark(dirname(first.pasted.slice(2)))
    // fleetd and the unit have the mark, and the supervisor has the folder in its command line.
    expect(markedProcesses(mark).length).toBeGreaterThanOrEqual(3)
    await Promise.all([first.pressCtrlC(), second.terminate()])
    expect([...markedProcesses(mark), ...markedProcesses(['TMPDIR', clone.temporary])]).toEqual([])
    expect(readdirSync(clone.temporary).filter((name) => name.startsWith('cluster-'))).toEqual([])
  })

  it('names a busy port or a wrong flag, and leaves no folder', async () => {
    const clone = await createClone()
    const server = createServer().listen(0, '127.0.0.1')
    onTestFinished(() => void server.close())
    await once(server, 'listening')
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
    const busy = await clone.type(`${startFleetd} -- --store-listen=${address}`)
    expect(busy).toMatchObject({ code: 1, stderr: expect.stringMatching(new RegExp(`fleetd: .*${address}.* in use`)) })
    const wrong = await clone.type(`${startFleetd} -- --metdata=a=b`)
    expect(wrong).toMatchObject({ code: 2, stderr: expect.stringContaining('did you mean --metadata?') })
    expect(readdirSync(clone.temporary).filter((name) => name.startsWith('cluster-'))).toEqual([])
  })

  it.for(['', '--unit-manager=process'])('prints a command that works when "fleetd %s" lacks root', async (flags) => {
    const clone = await createClone()
    const refused = await clone.type(`../built/apps/fleetd/dist/fleetd.cjs --config=/dev/null ${flags}`)
    const remedy = /^fleetd: +(d=.*)$/m.exec(refused.stderr)?.[1] ?? expect.unreachable(refused.stderr)
    const daemon = await clone.start(`bash -c "${remedy.replaceAll('$', '\\$')}"`, 'machine registered')
    await daemon.pressCtrlC()
  })
})

it('flanneld says that it needs root before it builds anything', async () => {
  const clone = await createClone()
  const refused = await clone.type('npm start -w apps/flanneld')
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining(`\n  ${startFlanneld}\n`) })
  expect(clone.has('apps/flanneld/dist')).toBe(false)
})

const canIsolate = isRoot && spawnSync('unshare', ['--net', '--mount', 'sh', '-c', 'ip -V && nft -v']).status === 0

describe.skipIf(!canIsolate)('flanneld, as root on a computer with its own network and /run', () => {
  async function openComputer(address = '192.0.2.2/24') {
    const clone = await createClone()
    const setUp = `mount -t tmpfs none /run; ip link set lo up; ip link add eth0 type veth peer name peer
      ip address add ${address} dev eth0; ip link set eth0 up; ip link set peer up; ip route add default dev eth0`
    const holder = spawn('unshare', ['--net', '--mount', 'sh', '-ec', `${setUp}; echo; exec cat`])
    onTestFinished(() => void holder.stdin.end())
    await once(holder.stdout, 'data')
    const root = ['nsenter', `--target=${holder.pid}`, '--net', '--mount']
    const type = (commands: string) => clone.type(commands, root)
    return {
      clone,
      type,
      startFlanneld: (flags = '') => clone.start(`${startFlanneld} ${flags}`, flanneldIsUp, root),
      async startStore() {
        const fleetd = await clone.start(startFleetd, "etcd's API at", [...root, ...asUser])
        const url = /etcd's API at (\S+)/.exec(fleetd.printed())?.[1] ?? ''
        const request = async (path: string, flags = '') =>
          (
            await type(
              `curl -s --unix-socket ${url.slice('unix://'.length)} ${flags} 'http://localhost/v2/keys/coreos.com/network${path}'`,
            )
          ).stdout
        return {
          ...fleetd,
          url,
          request,
          values: async () => (await request('?recursive=true')).match(/"value":/g) ?? [],
        }
      },
      observe: async () =>
        (await type('ip -o link | cut -d: -f2; ip -4 address; ip route; nft list ruleset; ls /run')).stdout,
    }
  }

  it('gets a lease from the store of fleetd, refuses a second copy, and Ctrl-C undoes everything', async () => {
    const computer = await openComputer()
    const store = await computer.startStore()
    const before = await computer.observe()
    const flanneld = await computer.startFlanneld()
    expect((await computer.type('cat /run/flannel/subnet.env')).stdout).toMatch(/^FLANNEL_SUBNET=10\.5\.\d+\.1\/24$/m)
    expect(await store.values()).toHaveLength(2)
    expect((await computer.clone.type(`find . ! -uid ${nobody}`)).stdout).toBe('')

    const second = await computer.type(startFlanneld)
    expect(second).toMatchObject({ code: 1, stderr: expect.stringContaining('has an overlay network already') })
    expect(await computer.observe()).toContain('flannel.1')

    await flanneld.pressCtrlC()
    expect(await computer.observe()).toBe(before)
    expect(await store.values()).toEqual([])
  })

  it('uses the configuration and the reservation of a named store, and keeps both', async () => {
    const computer = await openComputer()
    const [store, other] = [await computer.startStore(), await computer.startStore()]
    const ambiguous = await computer.type(startFlanneld)
    expect(ambiguous).toMatchObject({ code: 1, stderr: expect.stringContaining(`-- --etcd-endpoints=${other.url}\n`) })
    await store.request('/config', `-X PUT -d 'value={"Network":"10.9.0.0/16","Backend":{"Type":"host-gw"}}'`)
    await store.request('/subnets/10.9.7.0-24', `-X PUT -d 'value={"PublicIP":"192.0.2.2"}'`)
    const flanneld = await computer.startFlanneld(`-- --etcd-endpoints=${store.url} --subnet-file=own.env --ip-masq`)
    expect((await computer.type('cat own.env')).stdout).toContain('FLANNEL_SUBNET=10.9.7.1/24')
    await flanneld.pressCtrlC()
    expect(computer.clone.has('own.env')).toBe(false)
    expect(await store.values()).toHaveLength(2)
  })

  it('leaves the network of a killed run alone, and prints the command that removes it', async () => {
    const computer = await openComputer()
    await computer.startStore()
    const before = await computer.observe()
    await computer.startFlanneld()
    await killMarked(['npm_package_json', `${computer.clone.folder}/apps/flanneld/package.json`])
    const { stderr } = await computer.type(startFlanneld)
    expect(await computer.observe()).toContain('flannel.1')
    expect(await computer.type(/and run: (.*)/.exec(stderr)?.[1] ?? 'false')).toMatchObject({ code: 0 })
    await (await computer.startFlanneld()).pressCtrlC()
    await computer.type('rmdir /run/flannel')
    expect(await computer.observe()).toBe(before)
  })

  it('does not look for the store of another user', async () => {
    const computer = await openComputer()
    const stranger = ['setpriv', '--reuid=1234', '--regid=1234', '--clear-groups']
    const words = `${computer.clone.folder}/apps/fleetd/dist/fleetd.cjs --store-listen=unix:///stranger.sock`
    await computer.clone.start(`sh -c 'echo up; sleep 600; exit' ${words}`, 'up', stranger)
    expect((await computer.type(startFlanneld)).stderr).toContain('cannot read a store at http://127.0.0.1:')
  })

  it('says how to start a store, and cleans up also when the store has stopped first', async () => {
    const computer = await openComputer()
    const before = await computer.observe()
    const refused = await computer.type(startFlanneld)
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining(`another terminal: ${startFleetd}\n`) })
    expect(await computer.observe()).toBe(before)
    const store = await computer.startStore()
    const flanneld = await computer.startFlanneld()
    await store.pressCtrlC()
    await flanneld.pressCtrlC()
    expect(await computer.observe()).toBe(before)
  })

  it('changes nothing on a computer whose own network overlaps the overlay, and prints a remedy', async () => {
    const computer = await openComputer('10.5.3.2/24')
    const store = await computer.startStore()
    const before = await computer.observe()
    const refused = await computer.type(startFlanneld)
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('overlaps') })
    expect(await computer.observe()).toBe(before)
    expect(await store.values()).toEqual([])
    const remedy = /^ +(\S+kvctl\.cjs .*)$/m.exec(refused.stderr)?.[1] ?? 'false'
    expect(await computer.type(remedy)).toMatchObject({ code: 0 })
    await (await computer.startFlanneld()).pressCtrlC()
  })
})
