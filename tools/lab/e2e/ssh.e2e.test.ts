/**
 * The commands of fleetctl 1.0 over the ways to a cluster: the socket, TCP, and tunnels through a real sshd.
 * fleetd gets its sockets from a socket unit meanwhile. What was recorded of ssh is played by the vector set `fleetctl-lab`.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { storeUrl } from '../src/names.ts'
import { readUnitState } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import { fleetctl, freshCluster, theLab as lab, machineNames, service } from './scenario.ts'

const socketUnit = `[Socket]
ListenStream=/run/fleet.sock
ListenStream=127.0.0.1:49153
SocketMode=0660
`

/** A shell script on a machine. */
const sh = (machine: string, script: string, input = ''): Promise<string> =>
  lab().run(machine, ['sh', '-ec', script], { input })

const addressOf = (machine: string): string => {
  const found = lab().machines.find(({ name }) => name === machine)
  if (found === undefined) throw new Error(`no machine ${machine}`)
  return found.address
}

beforeAll(async () => {
  await freshCluster()
  await sh('m1', 'mkdir -p ~/.ssh; ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519')
  const key = await sh('m1', 'cat ~/.ssh/id_ed25519.pub')
  for (const machine of machineNames) {
    // Keys of their own: the machines have one root file system.
    const keys = 'ssh-keygen -q -t ed25519 -N "" -f /run/host-key; mkdir -p /run/sshd ~/.ssh'
    await sh(
      machine,
      `${keys}; cat >~/.ssh/authorized_keys; /usr/sbin/sshd -h /run/host-key -o KexAlgorithms=curve25519-sha256`,
      key,
    )
  }
  await sh('m1', 'cat >/run/systemd/system/fleetd.socket; systemctl daemon-reload; systemctl stop fleetd', socketUnit)
  await sh('m1', 'systemctl start fleetd.socket')
})
afterAll(async () => {
  for (const machine of machineNames) await sh(machine, 'kill "$(cat /run/sshd.pid)"')
  const back = 'systemctl stop fleetd.socket fleetd; rm /run/systemd/system/fleetd.socket; systemctl daemon-reload'
  await sh('m1', `${back}; systemctl start fleetd`)
})

/** Logs in as root, who owns the keys, with a long timeout for a busy host. */
const flags = '--ssh-username=root --ssh-timeout=50 --request-timeout=50'
const asked = (words: string, options?: Parameters<typeof fleetctl>[1]) => fleetctl(`${flags} ${words}`, options)
const anyHost = '--strict-host-key-checking=false'

it('a request to its socket starts fleetd', async () => {
  expect((await lab().exec('m1', ['systemctl', 'is-active', 'fleetd'])).stdout.trim()).toBe('inactive')
  const { code, stdout } = await asked('list-machines --no-legend')
  expect([code, stdout.split('\n').length]).toEqual([0, 4])
  // It may answer before it has told systemd that it is ready.
  await until(() => readUnitState(lab(), 'm1', 'fleetd'), {
    what: 'fleetd active',
    is: ({ activeState }) => activeState === 'active',
  })
})

describe('in a terminal', () => {
  /** The screen of a fleetctl whose person waits for a word on it, and then presses keys. */
  const typed = (
    words: string,
    { after, keys }: { readonly after: string; readonly keys: string },
  ): Promise<string> => {
    const person = `timeout 50 sh -c 'until grep -qs ${after} /tmp/screen; do sleep 0.1; done'; cat`
    const terminal = `script -qfc 'fleetctl ${flags} ${words}' /tmp/screen`
    return sh('m1', `rm -f /tmp/screen; { ${person}; } | ${terminal}`, keys)
  }

  it('ssh gives one to a shell and to a command', async () => {
    const ssh = `${anyHost} ssh node2`
    expect(await typed(ssh, { after: 'root@node2', keys: 'tty; exit\n' })).toContain('/dev/pts/')
    expect(await typed(`${ssh} tty`, { after: '/dev/pts/', keys: '' })).toContain('/dev/pts/')
  })

  it('--tunnel asks about a machine once', async () => {
    await sh('m1', 'rm -rf ~/.fleetctl')
    const list = `--tunnel=${addressOf('m3')} list-machines`
    expect(await typed(list, { after: 'yes/no', keys: 'yes\n' })).toContain('METADATA')
    expect(await asked(list)).toMatchObject({ code: 0, stderr: '' })
  })

  it('--watch draws the list on an empty screen', async () => {
    expect(await typed('list-machines --watch', { after: 'METADATA', keys: '\u0003' })).toContain('\u001b[H\u001b[2J')
  })
})

describe('the commands of fleetctl 1.0', () => {
  const store = (): string => `--driver=etcd --endpoint=${storeUrl}`
  const tunnel = (): string => `${anyHost} --tunnel=${addressOf('m3')}`
  it.each([
    ['the socket', () => ''],
    ['TCP', () => '--endpoint=http://127.0.0.1:49153'],
    ['a tunnel to the socket', tunnel],
    ['a tunnel to the store', () => `${tunnel()} ${store()}`],
  ])('work through %s', async (_, way) => {
    const files = { 'hello.service': `${service()}[X-Fleet]\nMachineMetadata=zone=b\n` }
    const run = async (words: string): Promise<string> => {
      const { code, stdout, stderr } = await asked(`${way()} ${words}`, { files })
      expect(code, `${words}: ${stderr}`).toBe(0)
      return stdout
    }
    await run('submit hello.service')
    expect(await run('cat hello')).toContain('ExecStart=/bin/sleep infinity')
    expect(await run('load hello')).toMatch(/^Unit hello.service loaded on /)
    expect(await run('start hello')).toMatch(/^Unit hello.service launched on /)
    expect(await run('list-units --no-legend')).toMatch(/^hello.service\t.*\tactive\trunning\n$/)
    expect(await run('list-unit-files --no-legend --fields unit,state')).toBe('hello.service\tlaunched\n')
    expect(await run('list-machines --no-legend')).toContain(addressOf('m2'))
    expect(await run(`${anyHost} status hello`)).toContain('active (running)')
    expect(await run(`${anyHost} journal hello`)).toContain('Started hello.service')
    expect(await run(`${anyHost} ssh hello hostname`)).toBe('node2\n')
    await run('restart hello')
    expect(await run('stop hello')).toMatch(/^Unit hello.service loaded on /)
    expect(await run('unload hello')).toBe('Unit hello.service inactive\n')
    expect(await run('destroy hello')).toBe('Destroyed hello.service\n')
  })
})
