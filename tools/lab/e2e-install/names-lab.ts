/** What the tests of the name server share: an upstream server, and clients that keep asking. */
import { writeFileSync } from 'node:fs'
import type { HostCheckResult } from '@cluster/machine-setup'
import { expect, it } from 'vitest'
import type { ContainerEngine } from '../src/state.ts'
import { until } from '../src/until.ts'
import { type GuideLab, installPackages, openPackagedCluster } from './guide.ts'

/** `m1` serves `www.example.org` to the others, as the name server of a provider would. */
export const upstream = { address: '172.30.0.11', name: 'www.example.org', answer: '192.0.2.80' }

export const formerResolvConf = `nameserver ${upstream.address}\nsearch example.org\noptions timeout:3\n`

/**
 * Starts the upstream server on `m1`. `plain` gets it in resolv.conf; `resolved` gets systemd-resolved, with it as the
 * global server, which is the case in which a drop-in would not work.
 */
export async function prepareResolvers(cluster: GuideLab, plain: string, resolved: string): Promise<void> {
  const { sh } = cluster
  await sh(
    'm1',
    `systemd-run --unit upstream dnsmasq -k --no-resolv --bind-interfaces --listen-address ${upstream.address} \
      --local=/#/ --host-record=${upstream.name},${upstream.answer}`,
  )
  for (const machine of [plain, resolved]) {
    await sh(machine, `printf '127.0.0.1 localhost\\n127.0.1.1 %s\\n' "$(uname -n)" > /etc/hosts`)
  }
  await sh(plain, `printf '${formerResolvConf}' > /etc/resolv.conf`)
  await installPackages(cluster, [resolved], 'systemd-resolved')
  await sh(
    resolved,
    `echo DNS=${upstream.address} >> /etc/systemd/resolved.conf
    ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf; systemctl restart systemd-resolved`,
  )
}

/** The results of `fleetctl doctor` about names. */
export async function doctor({ sh }: GuideLab, machine: string): Promise<readonly HostCheckResult[]> {
  const results: readonly HostCheckResult[] = JSON.parse(await sh(machine, 'fleetctl doctor --output json || true'))
  return results.filter(({ about }) => about === 'names')
}

/** The command at the end of a hint. */
export const commandOf = (hint = ''): string => /fleetctl [\w -]+$/.exec(hint)?.[0] ?? 'false'

/** Prints the IPv4 addresses that musl finds for a name. It asks for both families, as most programs do. */
const muslLookup = `#include <arpa/inet.h>
#include <netdb.h>
int puts(const char *);
int main(int count, char **words) {
  struct addrinfo hints = { .ai_socktype = SOCK_STREAM }, *found;
  if (getaddrinfo(words[1], 0, &hints, &found)) return 1;
  for (; found; found = found->ai_next) puts(inet_ntoa(((struct sockaddr_in *) found->ai_addr)->sin_addr));
  return 0;
}`

const name = 'web.cluster.internal'
const image = 'docker.io/library/busybox'

/** A script that asks five times a second, and prints each new answer with the time since the host's boot. */
const watcher = (lookup: string): string => `trap exit TERM; last=none
while :; do
  now=$(${lookup})
  [ "$now" = "$last" ] || echo "$(cut -d' ' -f1 /proc/uptime) $now"
  last=$now; sleep 0.2
done`

/** `m2` has a plain resolv.conf, and `m3` has systemd-resolved. `m1` keeps the store. */
export const clients = ['m2', 'm3']

/** A cluster with `web.service` on `m2`. On each client, dig, getent and a musl container of a unit keep asking for it. */
export async function openNamesCluster(engine: ContainerEngine): Promise<GuideLab> {
  const cluster = await openPackagedCluster({ members: 1, agents: 2, engine })
  const { sh, downloads } = cluster
  try {
    writeFileSync(`${downloads}/lookup.c`, muslLookup)
    writeFileSync(`${downloads}/watch-musl`, watcher(`/musl/lookup ${name}`))
    writeFileSync(`${downloads}/watch-dig`, watcher(`dig +short ${name}`))
    writeFileSync(`${downloads}/watch-getent`, watcher(`getent hosts ${name} | cut -d' ' -f1`))
    await installPackages(cluster, ['m1'], 'dnsmasq-base')
    await installPackages(cluster, clients, 'bind9-dnsutils', 'musl-dev', 'tcc')
    await prepareResolvers(cluster, 'm2', 'm3')
    for (const machine of clients) {
      await sh(
        machine,
        `mkdir /home/musl; cd /home/musl; musl=$(uname -m)-linux-musl; cp /usr/lib/$musl/libc.so ~/download/watch-* .
        LD_SO=/musl/libc.so tcc -nostdinc -nostdlib -I/usr/include/$musl /usr/lib/$musl/crt1.o ~/download/lookup.c libc.so -o lookup
        fleetctl names setup`,
      )
    }
    await sh(
      'm1',
      `printf '[Service]\\nExecStart=/bin/busybox httpd -f -p 8080\\n[X-Fleet]\\nPort=http:8080\\nDrainSec=1\\n' > web.service
      printf '[Service]\\nExecStart=/usr/bin/${engine} run --rm --name musl -v /home/musl:/musl ${image} sh /musl/watch-musl
        ExecStop=/usr/bin/${engine} stop musl\\n[X-Fleet]\\nGlobal=true\\nMachineMetadata=client=yes\\n' > musl.service
      for machine in node2 node3; do fleetctl machine label --yes $machine client=yes; done
      fleetctl cordon node1 node3; fleetctl start web.service; fleetctl uncordon node3; fleetctl start musl.service`,
    )
    for (const machine of clients)
      await sh(machine, 'for one in dig getent; do systemd-run --unit $one sh /home/musl/watch-$one; done')
    return cluster
  } catch (error) {
    for (const machine of clients) console.error(await sh(machine, 'journalctl -n 60; ip address').catch(String))
    await cluster[Symbol.asyncDispose]()
    throw error
  }
}

/** Each answer that the six watchers have seen so far, with its time in seconds. */
export async function readAnswers({ sh }: GuideLab) {
  const watchers = clients.flatMap((machine) => ['dig', 'getent', 'musl'].map((client) => ({ machine, client })))
  return Promise.all(
    watchers.map(async ({ machine, client }) => {
      const log = await sh(machine, `journalctl --boot --output cat --unit ${client}`)
      const answers = Array.from(log.matchAll(/^(\d+\.\d\d) (.*)$/gm), ([, at, answer]) => ({ at: Number(at), answer }))
      return { machine, client, answers }
    }),
  )
}

export const untilAllAnswer = (cluster: GuideLab, address: string) =>
  until(() => readAnswers(cluster), {
    what: `all clients answer ${address}`,
    timeoutMs: 60_000,
    everyMs: 2000,
    is: (all) => all.every(({ answers }) => answers.at(-1)?.answer === address),
  })

/** The tests that are the same for both engines. They leave `web.service` on `m3`. */
export function testNamesWith(engine: ContainerEngine, cluster: () => GuideLab): void {
  it('dig, getent and a musl container resolve a name, with and without systemd-resolved', async () => {
    await untilAllAnswer(cluster(), '172.30.0.12')
    for (const machine of clients) {
      const sh = (script: string) => cluster().sh(machine, script)
      expect(await sh(`dig +short +tcp SRV _http._tcp.${name}`)).toMatch(/^0 1 8080 \w+\.web\.cluster\.internal\.\n$/)
      expect(await sh(`dig AAAA ${name}`)).toMatch(/status: NOERROR.*\n.*ANSWER: 0/)
      expect(await sh('dig absent.cluster.internal')).toContain('status: NXDOMAIN')
      expect(await sh(`dig +short ${upstream.name}`)).toBe(`${upstream.answer}\n`)
      expect(await sh(`${engine} exec musl /musl/lookup ${upstream.name}`)).toBe(`${upstream.answer}\n`)
    }
  })

  it.each(clients)('doctor on %s finds no fault, and has asked from the container', async (machine) => {
    const results = await doctor(cluster(), machine)
    expect(results.filter(({ state }) => state !== 'good')).toEqual([])
    expect(results.at(-1)?.message).toBe(`the ${engine} container musl resolves cluster.internal`)
  })

  it('all clients follow a planned move within 2 s of the new instance being ready', async () => {
    const { sh } = cluster()
    // Logs when the machine's zone first has the new instance. The lab's machines share one clock with the host.
    const hasMoved = `grep -q '172.30.0.13.*"isReady":true' /var/lib/fleet/names.json`
    const seen = clients.map((machine) => sh(machine, `until ${hasMoved}; do sleep 0.05; done; cat /proc/uptime`))
    await sh('m1', 'fleetctl move --yes web.service node3')
    const readyAt = Math.min(...(await Promise.all(seen)).map((uptime) => Number.parseFloat(uptime)))
    const delays = (await untilAllAnswer(cluster(), '172.30.0.13')).map(({ machine, client, answers }) => ({
      who: `${client} on ${machine}`,
      seconds: (answers.at(-1)?.at ?? Number.NaN) - readyAt,
    }))
    console.info(delays.map(({ who, seconds }) => `${who}: ${seconds.toFixed(2)} s`).join(', '))
    expect(delays.filter(({ seconds }) => !(seconds < 2))).toEqual([])
  })
}

/** Runs the musl client in a container on a network of its own, which is started by hand. */
export const startOnOwnNetwork = (engine: ContainerEngine): string =>
  `${engine} network inspect back > /dev/null 2>&1 || ${engine} network create back > /dev/null
  ${engine} run --detach --stop-signal KILL --name peer --network back -v /home/musl:/musl ${image} sleep 1000 > /dev/null`

/** Asks 20 times for a name of the cluster, an outside name and the container's own name. */
export const askOnOwnNetwork = (engine: ContainerEngine): string =>
  `${engine} exec peer sh -ec 'for _ in $(seq 20); do for name in ${name} ${upstream.name} peer; do /musl/lookup $name; done; done'`
