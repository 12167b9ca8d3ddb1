/**
 * Machines with nothing but Debian, docker and the package: documents make a cluster of them. Those of CoreOS's users are
 * taken word for word, but for addresses, the discovery registry, the SSH key and the certificates.
 */
import { existsSync, readFileSync } from 'node:fs'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type GuideLab, openPackagedCluster } from '../e2e-install/guide.ts'
import type { Lab } from '../src/lab.ts'
import { storeUrl } from '../src/names.ts'
import { repositoryFolder } from '../src/repository.ts'
import { until } from '../src/until.ts'

const blocks = readMarkedBlocks('cloud-config.md')
const classic = `${repositoryFolder}/../shared/classic/cloud-config`
const members = ['m1', 'm2', 'm3']
const userData = '/var/lib/coreos-install/user_data'

let guideLab: GuideLab
let lab: Lab
let sh: GuideLab['sh']

async function write(machine: string, path: string, text: string): Promise<void> {
  await lab.run(machine, ['sh', '-c', 'mkdir -p "$(dirname "$1")"; cat > "$1"', 'sh', path], { input: text })
}

/** A machine as it was before its document. */
async function forget(machine: string): Promise<void> {
  const files =
    '/var/lib/{etcd2,coreos-cloudinit,fleet} /run/systemd/system/*.d /run/{coreos-cloudinit,flannel/options.env}'
  await sh(
    machine,
    `systemctl stop fleet.socket fleet flanneld etcd2; rm -rf ${files}; systemctl daemon-reload; systemctl reset-failed`,
  )
}

/** A registry of its own for each cluster; gives its address. */
const newRegistry = async (): Promise<string> =>
  (await sh('m1', `REGISTRY=${storeUrl}\n${blocks.get('procedure:registry')}`)).trim()

const cloudinit = (machine: string, path: string, ...flags: readonly string[]) =>
  lab.exec(machine, ['cloudinit', ...flags, `--from-file=${path}`])

/** Applies a document, and again: the second time there is nothing to do. */
async function apply(machine: string, text: string): Promise<void> {
  await write(machine, '/root/document.yaml', text)
  await sh(machine, 'cloudinit --dry-run --from-file=document.yaml; cloudinit --from-file=document.yaml')
  expect(await cloudinit(machine, '/root/document.yaml')).toMatchObject({ code: 0, stdout: 'nothing to change\n' })
}

/** What a member or a proxy knows of the cluster. */
const membersSeenBy = async (machine: string): Promise<number> => {
  const { stdout } = await lab.exec(machine, ['etcdctl', 'member', 'list'])
  return stdout.split('\n').filter((line) => line.includes('peerURLs=')).length
}

const machinesSeenBy = async (machine: string): Promise<number> =>
  (await lab.exec(machine, ['fleetctl', 'list-machines', '--no-legend'])).stdout
    .split('\n')
    .filter((line) => line !== '').length

const eventually = (what: string, look: () => Promise<number>, wanted: number): Promise<number> =>
  until(look, { what, timeoutMs: 120_000, everyMs: 1000, is: (found) => found === wanted })

beforeAll(async () => {
  guideLab = await openPackagedCluster({ members: 0, spare: 5, engine: 'docker' })
  ;({ lab, sh } = guideLab)
  // What a cloud platform or an installer provides.
  for (const { name, address, hostname } of lab.machines) {
    await write(name, '/etc/environment', `COREOS_PUBLIC_IPV4=${address}\nCOREOS_PRIVATE_IPV4=${address}\n`)
    await write(name, '/etc/hosts', `127.0.0.1 localhost ${hostname}\n`)
  }
})

afterAll(() => guideLab?.[Symbol.asyncDispose]())

it('cloud-config: the blocks of docs/cloud-config.md make a cluster of one machine, and the second time nothing', async () => {
  await write('m5', '/root/first.yaml', blocks.get('document:first.yaml') ?? '')
  const script = `cd /root\n${blocks.get('procedure:apply')}`
  const { code, stdout, stderr } = await lab.exec('m5', ['bash', '-e'], { input: script })
  expect(code, stderr).toBe(0)
  expect(stdout).toMatch(/start fleet\.service\nnothing to change\n$/)
  await eventually('a machine seen by m5', () => machinesSeenBy('m5'), 1)
  await forget('m5')
})

it('cloud-config: the names of CoreOS work, with the section of etcd 0.4 and a drop-in for fleet.socket', async () => {
  await apply(
    'm5',
    `#cloud-config
coreos:
  etcd: {name: old, addr: "$private_ipv4:4001", peer-addr: "$private_ipv4:7001"}
  update: {reboot-strategy: etcd-lock}
  units:
    - {name: etcd.service, command: start}
    - name: fleet.socket
      command: start
      drop-ins: [{name: 30-tcp.conf, content: "[Socket]\\nListenStream=127.0.0.1:49153"}]
    - {name: fleet.service, command: start}
`,
  )
  expect(await sh('m5', 'etcdctl member list')).toContain(
    'name=old peerURLs=http://172.30.0.15:7001 clientURLs=http://172.30.0.15:4001',
  )
  await sh('m5', 'systemctl restart fleet.socket')
  await eventually('a machine seen by m5', () => machinesSeenBy('m5'), 1)
  expect(await sh('m5', 'curl -sf http://127.0.0.1:49153/fleet/v1/machines')).toContain('172.30.0.15')
  await sh('m5', 'systemd-run --wait --property=Requires=etcd.service --property=After=etcd.service etcdctl set /a b')
  expect(await sh('m5', 'journalctl -u fleet.service')).toContain('the API listens')
  expect(await sh('m5', 'systemctl show -P Environment fleet.service')).toContain('FLEET_REBOOT=when-required')
  expect(await sh('m5', 'journalctl -u etcd.service')).toContain('listening for client requests')
  await sh('m5', 'etcd --version; etcd2 --version; etcd-ca --help; fleetd --version; coreos-cloudinit --version')
  await forget('m5')
})

it('cloud-config: a fleet.service of the document gets the socket in place of fleetd.service', async () => {
  const content = JSON.stringify(
    '[Unit]\nWants=fleet.socket\nAfter=fleet.socket\n[Service]\nExecStart=/usr/bin/fleetd\n',
  )
  const units = `[{name: etcd2.service, command: start}, {name: fleet.service, command: start, content: ${content}}]`
  await apply('m5', `#cloud-config\ncoreos: {units: ${units}}\n`)
  await eventually('a machine seen by m5', () => machinesSeenBy('m5'), 1)
  expect((await lab.exec('m5', ['systemctl', 'is-active', 'fleet', 'fleetd'])).stdout).toBe('active\ninactive\n')
  await sh('m5', 'systemctl stop fleet.socket fleet; rm /etc/systemd/system/fleet.service; systemctl daemon-reload')
  await forget('m5')
})

it('cloud-config: no other user can read the password of the store', async () => {
  const password = String.raw`s3cr3t "a' \\ $b %m`
  const section = JSON.stringify({ etcd_username: 'u', etcd_password: password })
  await write('m5', '/root/secret.yaml', `#cloud-config\ncoreos: {fleet: ${section}, flannel: ${section}}\n`)
  expect(
    await sh('m5', 'cloudinit --dry-run --from-file=secret.yaml; cloudinit --from-file=secret.yaml'),
  ).not.toContain('s3cr3t')
  const pry =
    'systemctl show fleet flanneld; systemctl cat fleet flanneld; grep -rs s3cr3t /run/systemd/system /run/flannel /run/coreos* /var/lib/coreos*'
  const seen = await lab.exec('m5', ['runuser', '-u', 'nobody', '--', 'sh', '-c', pry])
  expect(seen.stdout).toContain('FLEET_ETCD_USERNAME=u')
  expect(seen.stdout).not.toContain('s3cr3t')
  for (const [unit, variable] of [
    ['fleet', 'FLEET_ETCD_PASSWORD'],
    ['flanneld', 'FLANNELD_ETCD_PASSWORD'],
  ]) {
    const file = `$(systemctl show --value -p EnvironmentFiles ${unit} | grep -o '^/run/[^ ]*')`
    expect(await sh('m5', `systemd-run -qP -p EnvironmentFile=${file} printenv ${variable}`)).toBe(`${password}\n`)
  }
  await forget('m5')
})

it('cloud-config: cloudinit.service fails if a unit does, and does not wait for one that is ordered after it', async () => {
  const unit = (name: string, lines: string): string =>
    `    - {name: ${name}.service, command: start, content: ${JSON.stringify(lines)}}\n`
  const units = [
    unit('first', '[Service]\nType=oneshot\nExecStart=/bin/sh -c "sleep 1; touch /run/first"'),
    unit('second', '[Service]\nType=oneshot\nExecStart=/bin/rm /run/first'),
    unit('absent', '[Service]\nExecStart=/opt/bin/absent'),
    unit('needy', '[Unit]\nRequires=none.service\n[Service]\nExecStart=/bin/true'),
    unit('looping', '[Service]\nExecStart=/bin/sh -c "sleep 1; exit 1"\nRestart=always\nRestartSec=2'),
    unit('late', '[Unit]\nAfter=cloudinit.service\n[Service]\nExecStart=/bin/sleep infinity'),
  ]
  await write('m5', userData, `#cloud-config\ncoreos:\n  units:\n${units.join('')}`)
  const dryRun = await cloudinit('m5', userData, '--dry-run')
  expect([dryRun.code, dryRun.stderr.match(/^\S+ needs the \w+ [^,]+/gm)]).toEqual([
    1,
    ['needy.service needs the unit none.service', 'absent.service needs the program /opt/bin/absent'],
  ])
  expect((await lab.exec('m5', ['systemctl', 'start', 'cloudinit'])).code).toBe(1)
  const journal = await sh('m5', 'journalctl --sync; journalctl -u cloudinit -o cat')
  expect(journal.match(/(?<=^cannot start )\w+/gm)?.sort(), journal).toEqual(['absent', 'looping', 'needy'])
  expect(journal).toContain('late.service is ordered after cloudinit.service')
  await sh('m5', `systemctl start late; systemctl stop late looping; rm ${userData}`)
  await forget('m5')
})

it("cloud-config: Debian's etcd packages can be installed after the package or before it", async () => {
  // A stand-in with the same files, because the machines reach no mirror.
  await sh(
    'm5',
    `for file in usr/bin/etcd usr/bin/etcdctl lib/systemd/system/etcd.service; do echo '# debian' | install -D /dev/stdin etcd/$file; done
    printf 'Package: etcd\\nVersion: 1\\nArchitecture: all\\nMaintainer: none\\nDescription: none\\n' | install -D -m 644 /dev/stdin etcd/DEBIAN/control
    dpkg-deb --build etcd`,
  )
  const files = '/usr/bin/etcd /usr/bin/etcdctl /usr/lib/systemd/system/etcd.service'
  const debian = '# debian\n'.repeat(3)
  expect(await sh('m5', `dpkg -i etcd.deb >&2; dpkg -r cluster >&2; cat ${files}`)).toBe(debian)
  expect(await sh('m5', `dpkg -i download/cluster_*.deb >&2; cat ${files}`)).toBe(debian)
  expect(
    await sh('m5', 'dpkg -r etcd >&2; etcd --version >&2; etcdctl --version >&2; systemctl show --value -p Id etcd'),
  ).toBe('etcd2.service\n')
  expect(await sh('m5', `dpkg -r cluster >&2; ls -d ${files} || :; dpkg -i download/cluster_*.deb >&2`)).toBe('')
})

it('cloud-config: three members by a list', async () => {
  // The guide's network is a private one; the lab has its own.
  const text = (blocks.get('document:member.yaml') ?? '').replaceAll('10.0.0.', '172.30.0.')
  await Promise.all(
    members.map(async (name) => {
      await write(name, '/root/list.yaml', text)
      expect(await cloudinit(name, '/root/list.yaml')).toMatchObject({ code: 0 })
    }),
  )
  for (const name of members) {
    await eventually(`three members seen by ${name}`, () => membersSeenBy(name), 3)
    await eventually(`three machines seen by ${name}`, () => machinesSeenBy(name), 3)
  }
  for (const name of members) await forget(name)
})

describe.skipIf(!existsSync(classic))(
  'documents of CoreOS users (needs ../shared/classic, which is not in the repository)',
  () => {
    const addresses = (text: string): string => text.replaceAll(/172\.17\.8\.10(\d)/g, '172.30.0.1$1')
    let registry = ''
    const document = (file: string): string =>
      addresses(readFileSync(`${classic}/${file}`, 'utf8')).replace(/https:\/\/discovery\.etcd\.io\/\w+/, registry)

    /** Logs in by ssh, with the key of the document. */
    const asCore = (machine: string, script: string): Promise<string> =>
      lab.run(
        machine,
        ['ssh', '-i', '/etc/ssh/core-key', '-o', 'StrictHostKeyChecking=no', 'core@localhost', 'bash -e'],
        { input: script },
      )

    /** Reboots the members, and then does nothing but look, as the user core. */
    async function bootAndPing(): Promise<void> {
      await Promise.all(members.map((name) => lab.reboot(name)))
      const addresses: string[] = []
      for (const name of members) {
        await sh(name, 'mkdir -p /run/sshd; /usr/sbin/sshd')
        const journal = await asCore(name, 'journalctl -b -u cloudinit -u flanneld -u flannel-docker-opts -u redis')
        expect(await asCore(name, 'systemctl is-active cloudinit || :'), journal).toBe('active\n')
        expect(journal).toContain('start redis.service')
        const format = "'{{.NetworkSettings.Networks.bridge.IPAddress}}'"
        const look = () => asCore(name, `docker ps -q | xargs -r docker inspect --format ${format}`)
        addresses.push(
          (
            await until(look, {
              what: `redis on ${name}`,
              timeoutMs: 60_000,
              everyMs: 1000,
              is: (found) => found !== '',
            })
          ).trim(),
        )
      }
      expect(addresses).toEqual(members.map(() => expect.stringMatching(/^10\.1\.\d+\.\d+$/)))
      for (const [at, name] of members.entries()) {
        const other = addresses[(at + 1) % members.length]
        await asCore(name, `docker exec $(docker ps -q) ping -c 1 -w 20 ${other}`)
      }
      await eventually('three machines seen by m1', () => machinesSeenBy('m1'), 3)
      const seen = await asCore(
        'm2',
        'sudo -n id -un; etcdctl member list | wc -l; fleetctl list-machines --no-legend | wc -l',
      )
      expect(seen).toBe('root\n3\n3\n')
    }

    it('cloud-config: three machines boot from one document, and core pings between their containers', async () => {
      registry = await newRegistry()
      const text = document('1-discovery-flannel-redis.yaml')
      for (const name of members) {
        const key = await sh(name, 'ssh-keygen -q -t ed25519 -N "" -f /etc/ssh/core-key; cat /etc/ssh/core-key.pub')
        await write(name, userData, text.replace(/ssh-ed25519 .*/, key.trim()))
        await sh(name, `cloudinit --dry-run --from-file=${userData}; systemctl enable cloudinit`)
      }
      await bootAndPing()
      expect(await cloudinit('m1', userData)).toMatchObject({ code: 0, stdout: 'nothing to change\n', stderr: '' })
    })

    it('cloud-config: the same after a reboot, without a restart of docker', async () => {
      await bootAndPing()
      expect(await sh('m1', 'journalctl -b -u flannel-docker-opts')).not.toContain('restarting docker')
    })

    it('cloud-config: flanneld check notices a docker outside the subnet', async () => {
      const opts = (text: string) =>
        sh('m3', `echo ${text} > /etc/default/docker; systemctl reset-failed; systemctl restart docker`)
      await opts('DOCKER_OPTS=--bip=172.18.0.1/24')
      expect(await lab.exec('m3', ['flanneld', 'check', '172.30.0.11'])).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('stop at bridge: docker0 has 172.18.0.1/24'),
      })
      await opts('')
      expect(await sh('m3', 'flanneld check 172.30.0.11')).toMatch(/^bridge\s+ok/m)
    })

    it('cloud-config: core gets the rights that it lacks by the printed command', async () => {
      await sh('m1', 'usermod -G "" core; rm /etc/sudoers.d/cloudinit-core')
      const { stderr } = await cloudinit('m1', userData, '--dry-run')
      await sh('m1', /^ +(usermod .*)$/m.exec(stderr)?.[1] ?? 'false')
      await asCore('m1', 'sudo -n true; docker ps; fleetctl list-machines')
    })

    it('cloud-config: a fourth member joins, and workers reach the store through a proxy', async () => {
      await lab.run('m1', ['etcdctl', 'member', 'add', 'core-04', 'http://172.30.0.14:2380'])
      await apply('m4', document('4-join-existing.yaml'))
      await eventually('four members seen by m4', () => membersSeenBy('m4'), 4)
      await apply('m5', document('2-worker-static-proxy.yaml'))
      await eventually('five machines seen by m5', () => machinesSeenBy('m5'), 5)
      expect(await lab.run('m1', ['fleetctl', 'list-machines'])).toContain('role=services')
    })

    it('cloud-config: who comes after the last member is a proxy', async () => {
      await forget('m5')
      await apply('m5', document('3-worker-discovery-proxy.yaml'))
      await eventually('five machines seen by m5', () => machinesSeenBy('m5'), 5)
    })

    it('cloud-config: a member of its own, with a drop-in among the files', async () => {
      await forget('m5')
      await apply('m5', document('5-secure.yaml'))
      await until(() => lab.exec('m5', ['curl', '--silent', 'http://172.30.0.15:2379/health']), {
        what: 'a member that is well',
        timeoutMs: 60_000,
        is: ({ stdout }) => stdout.includes('true'),
      })
      expect(await lab.run('m5', ['systemctl', 'show', '--property=Environment', 'etcd2'])).toContain(
        'ETCD_NAME=core-01',
      )
    })

    it('cloud-config: the same with real certificates and https lets in only clients that have one', async () => {
      await forget('m5')
      const make = `cd /root; export CACTL_PASSPHRASE=lab; cactl init; cactl new-cert --ip 172.30.0.15 m5; cactl sign m5
      cactl export --insecure m5 | tar xf -; cactl chain > ca.crt`
      await lab.run('m5', ['sh', '-ec', make])
      let text = document('5-secure.yaml').replaceAll('client-urls: http:', 'client-urls: https:')
      for (const file of ['ca.crt', 'm5.crt', 'm5.key.insecure']) {
        const pem = await lab.run('m5', ['cat', `/root/${file}`])
        text = text.replace(/-----BEGIN.*\n +-----END.*/, pem.trim().replaceAll('\n', '\n      '))
      }
      await apply('m5', text)
      const ask = (...more: readonly string[]) =>
        lab.exec('m5', ['curl', '--fail', '--cacert', '/root/ca.crt', ...more, 'https://172.30.0.15:2379/v2/keys'])
      await until(() => ask('--cert', '/root/m5.crt', '--key', '/root/m5.key.insecure'), {
        what: 'an answer over TLS',
        is: ({ code }) => code === 0,
      })
      expect((await ask()).code).not.toBe(0)
    })

    it('cloud-config: a drop-in for docker restarts it once', async () => {
      await write('m5', '/root/docker.yaml', document('6-docker-proxy-dropin.yaml'))
      expect(await cloudinit('m5', '/root/docker.yaml')).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('restart docker.service\n'),
      })
      expect(await lab.run('m5', ['systemctl', 'show', '--property=Environment', 'docker'])).toContain('HTTP_PROXY=')
      expect((await cloudinit('m5', '/root/docker.yaml')).stdout).toBe('nothing to change\n')
    })
  },
)
