/** A packaged member and an agent that stay registered, although a part of them fails. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'

const [member, agent] = ['m1', 'm2']
let cluster: GuideLab

const eventually = (command: string, pattern: RegExp, timeoutMs = 60_000): Promise<string> =>
  until(() => cluster.sh(member, `${command} 2>&1 || :`), {
    what: `${command} prints ${pattern}`,
    timeoutMs,
    everyMs: 1000,
    is: (text) => pattern.test(text),
  })

async function startOverlay(): Promise<void> {
  await cluster.sh(
    member,
    `kvctl set /coreos.com/network/config '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}'`,
  )
  for (const machine of [member, agent])
    await cluster.sh(machine, 'echo FLANNELD_IFACE=host0 >> /etc/flanneld.env; systemctl start flanneld')
  await eventually('flanneld check 172.30.0.12', /answer\s+ok/)
}

beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 1, agents: 1 })
  await cluster.sh(
    member,
    `printf '[Service]\\nExecStart=/bin/sleep infinity\\nRestart=always\\n' > web.service
    fleetctl cordon node1; fleetctl start web; fleetctl uncordon node1`,
  )
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

it("a planned restart of the only member leaves an agent's unit with AtMostOne=true alone", async () => {
  await cluster.sh(
    member,
    `printf '[Service]\\nExecStart=/bin/sleep infinity\\n[X-Fleet]\\nAtMostOne=true\\nMachineOf=web.service\\n' > lock.service
    fleetctl start lock`,
  )
  const invocation = () => cluster.sh(agent, 'systemctl show --property=InvocationID,ActiveState lock')
  const before = await invocation()
  await cluster.sh(
    member,
    `mkdir -p /run/systemd/system/fleetd.service.d; cd /run/systemd/system/fleetd.service.d
    printf '[Service]\\nExecStartPre=/bin/sleep 8\\n' > slow.conf; systemctl daemon-reload
    systemctl restart fleetd; rm slow.conf; systemctl daemon-reload`,
  )
  await eventually('fleetctl status', /2 machines.*is well/s)
  expect(await invocation()).toBe(before)
  await cluster.sh(member, 'fleetctl destroy lock')
})

it.each([
  ['is full', 'mount -t tmpfs -o size=4k none /var/lib/fleet/files', /node2 cannot run units: the disk of .* is full/],
  ['is read-only', 'mount -t tmpfs -o ro none /var/lib/fleet/files', /node2 cannot run units: .* cannot be written/],
])('status names an agent whose disk %s', async (_, mount, pattern) => {
  const inFleetd = 'nsenter --mount --target $(systemctl show --value --property=MainPID fleetd)'
  await cluster.sh(agent, `mkdir -p /var/lib/fleet/files; ${inFleetd} ${mount}`)
  await eventually('fleetctl status', pattern)
  await cluster.sh(agent, `${inFleetd} umount /var/lib/fleet/files`)
  await eventually('fleetctl status', /is well/)
})

it.each([
  [
    'drops its port',
    'udp dport 8472 drop',
    /node. cannot reach node. through the overlay \(UDP port 8472\)/,
    'open UDP port 8472',
  ],
  [
    'drops large packets',
    'udp dport 8472 ip length gt 1300 drop',
    /only small packets get from node. to node./,
    'lower the MTU',
  ],
])('status, doctor and flanneld check name a firewall that %s', async (_, rule, problem, remedy) => {
  await startOverlay()
  await cluster.sh(
    agent,
    `nft add table fault; nft 'add chain fault in { type filter hook input priority -10; }'; nft add rule fault in ${rule}`,
  )
  const [, host = '', command = ''] =
    /on (\w+): (flanneld check \S+)/.exec(await eventually('fleetctl status', problem)) ?? []
  await eventually('fleetctl doctor', problem)
  expect(await cluster.sh(host.replace('node', 'm'), `! ${command} 2>&1`)).toContain(remedy)
  await cluster.sh(agent, 'nft delete table fault')
  await eventually('fleetctl status', /is well/)
})

it('the remedy of flanneld check ends the alarm on a machine that drops all other input', async () => {
  await startOverlay()
  await cluster.sh(
    agent,
    `nft add table inet fault; nft 'add chain inet fault in { type filter hook input priority 0; }'
    for rule in 'iif lo' 'meta l4proto tcp' 'udp dport 8472'; do nft add rule inet fault in $rule accept; done
    nft 'add chain inet fault in { policy drop; }'`,
  )
  await eventually('fleetctl status', /drops that port or the probes/)
  const remedy = /ICMP and UDP port (\d+) to ([\d./]+)/
  const [, port, network] = remedy.exec(await eventually('flanneld check 172.30.0.12', remedy)) ?? []
  await cluster.sh(
    agent,
    `for rule in 'ip protocol icmp' 'udp dport ${port}'; do nft add rule inet fault in ip saddr ${network} $rule accept; done`,
  )
  await cluster.sh(member, 'flanneld check 172.30.0.12')
  await eventually('fleetctl status', /is well/)
  await cluster.sh(agent, 'nft delete table inet fault')
})

it('status, doctor and flanneld check name a firewall that forwards nothing to containers', async () => {
  await startOverlay()
  const container = await cluster.sh(
    agent,
    `. /run/flannel/subnet.env; address=\${FLANNEL_SUBNET%.*}.2; echo 1 > /proc/sys/net/ipv4/ip_forward
    ip link add overlay0 up mtu $FLANNEL_MTU type bridge; ip address add $FLANNEL_SUBNET dev overlay0
    ip netns add box; ip link add box up master overlay0 type veth peer eth0 netns box
    ip -n box address add $address/24 dev eth0; ip -n box link set eth0 up
    ip -n box route add default via \${FLANNEL_SUBNET%/*}; echo $address`,
  )
  const check = `flanneld check ${container.trim()}`
  await eventually(check, /container\s+ok/)
  await cluster.sh(
    agent,
    `nft add table inet fault; nft 'add chain inet fault pass { type filter hook forward priority 0; policy drop; }'
    nft add rule inet fault pass ct state established,related accept`,
  )
  const [, onAgent = ''] = /there, run: (.*)/.exec(await eventually(check, /stop at container/)) ?? []
  await eventually(
    'fleetctl status',
    /containers on node2: its firewall chain "inet fault pass".*on node2: fleetctl doctor/s,
  )
  const [remedy = 'false'] = /nft insert .*/.exec(await cluster.sh(agent, '! fleetctl doctor 2>&1')) ?? []
  expect(await cluster.sh(agent, `! ${onAgent} 2>&1`)).toContain(remedy)
  await cluster.sh(agent, remedy)
  await eventually(check, /container\s+ok/)
  await eventually('fleetctl status', /is well/)
  await cluster.sh(agent, 'nft delete table inet fault')
})

it('status names an agent whose systemd hangs, and its units move', async () => {
  // Only a process outside the machine can stop its PID 1.
  const pid = Number(/\d+/.exec(cluster.lab.pathInto(agent, '/'))?.[0])
  process.kill(pid, 'SIGSTOP')
  try {
    await eventually('fleetctl status', /node2 cannot run units: its systemd does not answer/)
    expect(await cluster.sh(agent, '! fleetctl doctor 2>&1')).toContain('systemd does not answer')
    await eventually('systemctl is-active web', /^active/, 150_000)
  } finally {
    process.kill(pid, 'SIGCONT')
  }
  await eventually('fleetctl status', /is well/)
})
