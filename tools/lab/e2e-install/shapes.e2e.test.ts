/** The lab's network shapes are what they claim to be, also after a reboot. */
import { expect, it } from 'vitest'
import { runInNetwork } from '../src/network.ts'
import { floatingAddress, moveFloatingAddress, type NetworkShape } from '../src/shapes.ts'
import { until } from '../src/until.ts'
import { type GuideLab, openGuideLab } from './guide.ts'

/** Answers each connection with the machine's name and the client's address. */
const serve = `cat > /etc/systemd/system/who@.service <<'END'
[Service]
ExecStart=/bin/sh -c 'echo %H $$REMOTE_ADDR'
StandardOutput=socket
END
printf '[Socket]\\nListenStream=7\\nAccept=yes\\n[Install]\\nWantedBy=sockets.target\\n' > /etc/systemd/system/who.socket
systemctl enable --now who.socket`

const connect = (address: string): string => `timeout 2 bash -c 'cat < /dev/tcp/${address}/7' || echo nothing`
const ask = async ({ sh }: GuideLab, from: string, address: string) => (await sh(from, connect(address))).trim()
const askFromOutside = async ({ lab }: GuideLab, address: string) =>
  (await runInNetwork(lab.names, 'sh', ['-c', connect(address)])).split(/\s/)[0]

/** Boots the shape, and lets its last machine reboot itself. */
async function open(shape: NetworkShape, count = 2): Promise<GuideLab> {
  const guideLab = await openGuideLab(count, [], undefined, undefined, shape)
  const { lab, sh } = guideLab
  await Promise.all(lab.machines.map(({ name }) => sh(name, serve)))
  await sh(
    `m${count}`,
    'touch /run/old; systemd-run --on-active=10ms --timer-property=AccuracySec=1ms systemctl reboot',
  )
  await until(() => sh(`m${count}`, 'test ! -e /run/old; systemctl is-system-running'), {
    what: 'a new boot',
    is: Boolean,
  })
  return guideLab
}

it('two interfaces: only the machines reach the private one, and a cut takes both', async () => {
  await using shape = await open('two-interfaces')
  expect(await ask(shape, 'm2', '10.9.0.11')).toBe('node1 10.9.0.12')
  expect(await ask(shape, 'm2', '172.30.0.11')).toBe('node1 172.30.0.12')
  expect(await askFromOutside(shape, '10.9.0.11')).toBe('nothing')
  await shape.lab.cut('m2')
  expect(await ask(shape, 'm2', '10.9.0.11')).toBe('nothing')
  await shape.lab.restore('m2')
  expect(await ask(shape, 'm2', '10.9.0.11')).toBe('node1 10.9.0.12')
})

it('IPv6 only: a machine has no IPv4 address', async () => {
  await using shape = await open('ipv6-only')
  expect(await ask(shape, 'm2', '2001:db8::11')).toBe('node1 2001:db8::12')
  expect(await shape.sh('m2', 'ip -4 address show scope global')).toBe('')
})

it('1:1 NAT: the outer addresses work from inside and from outside', async () => {
  await using shape = await open('nat')
  expect(await ask(shape, 'm2', '172.30.0.11')).toBe('node1 172.30.0.12')
  expect(await ask(shape, 'm2', '203.0.113.11')).toBe('node1 203.0.113.12')
  expect(await askFromOutside(shape, '203.0.113.12')).toBe('node2')
})

it('a floating address moves, and stays with its machine through a reboot', async () => {
  await using shape = await open('floating-address')
  expect(await ask(shape, 'm2', floatingAddress)).toBe('node1 172.30.0.12')
  await moveFloatingAddress(shape.lab, 'm2')
  await shape.lab.reboot('m2')
  expect(await ask(shape, 'm1', floatingAddress)).toBe('node2 172.30.0.11')
})

it('the mesh: the machine at home is masqueraded, and is reached only through WireGuard', async () => {
  await using shape = await open('mesh', 3)
  expect(await ask(shape, 'm3', '198.51.100.11')).toBe('node1 192.0.2.1')
  expect(await ask(shape, 'm1', '192.168.1.13')).toBe('nothing')
  for (const from of ['m1', 'm2']) {
    await until(() => ask(shape, from, '10.0.0.13'), {
      what: 'the mesh',
      is: (answer) => answer.startsWith('node3 10.0.0.'),
    })
  }
})
