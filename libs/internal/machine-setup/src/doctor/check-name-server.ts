/** Checks what `fleetctl names setup` has set up: the name server, and the way to it from the machine and its containers. */

import {
  clusterDomain,
  nameServerAddress,
  nameServerName,
  parseNameServers,
  resolvConfPath,
  resolvesClusterNames,
  upstreamConfPath,
  zoneFilePath,
} from '@cluster/dns'
import { pluralize } from '@cluster/fleet-ops/internal'
import { type HostCheckResult, type HostProbe, resultsAbout } from './host-probe.ts'

const setUp = 'fleetctl names setup'

const { good, warning, error } = resultsAbout('names')

/** Whether `fleetctl names setup` has been run on this machine. */
export const isNameServerEnabled = async ({ run }: HostProbe): Promise<boolean> =>
  (await run('systemctl', 'is-enabled', 'fleet-dns.socket'))?.trim() === 'enabled'

/** The problem, if another program has port 53 on the name server's address or on all addresses. */
export async function findNameServerPortConflict({ run }: HostProbe): Promise<HostCheckResult | undefined> {
  if ((await run('systemctl', 'is-active', 'fleet-dns.socket'))?.trim() === 'active') return undefined
  const sockets = await run('ss', '--no-header', '--listening', '--tcp', '--udp', '--numeric', '--processes')
  for (const line of sockets?.split('\n') ?? []) {
    const local = line.split(/\s+/)[4] ?? ''
    if (!['*:53', '0.0.0.0:53', `${nameServerAddress}:53`].includes(local)) continue
    const [, name = 'another program', pid] = /"(.*?)",pid=(\d+)/.exec(line) ?? []
    const unit = pid === undefined ? 'ss -lntup, as root' : `systemctl status ${pid}`
    return error(
      'names-port-taken',
      `the name server needs port 53 on ${nameServerAddress}, but ${name} listens on ${local}`,
      `stop it (${unit}), or bind it to its own addresses (dnsmasq: bind-interfaces, except-interface=fleet-dns); then: ${setUp}`,
    )
  }
  return undefined
}

/** Says nothing on a machine that is not set up, as long as the cluster has no names. */
export async function checkNameServer(probe: HostProbe): Promise<readonly HostCheckResult[]> {
  const isSwitched = parseNameServers((await probe.read(resolvConfPath)) ?? '').includes(nameServerAddress)
  if (!isSwitched && !(await isNameServerEnabled(probe))) {
    if (!/"names":\s*\{\s*"/.test((await probe.read(zoneFilePath)) ?? '')) return []
    return [warning('names-not-set-up', `this machine does not resolve the names in ${clusterDomain}`, setUp)]
  }
  const server = await checkNameServerStatus(probe)
  if (server.some(({ kind }) => kind === 'names-port-taken' || kind === 'name-server-down')) return server
  const resolver = await checkResolver(probe)
  return [...server, resolver, ...(resolver.state === 'good' ? await checkContainers(probe) : [])]
}

/** Asks the name server for its zone and its upstream servers. */
export async function checkNameServerStatus(probe: HostProbe): Promise<readonly HostCheckResult[]> {
  const status = await probe.askNameServer()
  if (status === undefined) {
    const message = `the name server at ${nameServerAddress} does not answer; journalctl -u 'fleet-dns*' may say why`
    return [(await findNameServerPortConflict(probe)) ?? error('name-server-down', message, setUp)]
  }
  const { names, zoneProblem, upstreams } = status
  const file = (await probe.read(upstreamConfPath)) === undefined ? resolvConfPath : upstreamConfPath
  const isUsable = upstreams.some(({ state }) => state === 'good')
  const results = upstreams.flatMap(({ address, state }) => {
    if (state !== 'loop') return []
    const message = `forwarding loop: ${address} sends the name server's queries back to it, and is not used`
    const hint = `configure ${address} to forward to other servers than those in ${resolvConfPath}, or replace it in ${file}`
    return [(isUsable ? warning : error)('forwarding-loop', message, hint)]
  })
  if (!isUsable && results.length === 0) {
    const listed = upstreams.map(({ address }) => address).join(', ') || 'there is none'
    const message = `names outside ${clusterDomain} do not resolve: no upstream server answers (${listed})`
    results.push(warning('no-upstream', message, `name a server that answers in ${file}`))
  }
  if (zoneProblem === undefined)
    return [good(`the name server answers for ${pluralize(names ?? 0, 'name')}`), ...results]
  const message = `the name server has ${names === undefined ? 'no' : 'outdated'} names: ${zoneProblem}`
  return [
    warning('no-zone', message, 'fleetd writes that file once it reaches its store: systemctl restart fleetd'),
    ...results,
  ]
}

/** Checks that the machine's own programs reach the name server. */
export async function checkResolver({ read, addressesOf }: HostProbe): Promise<HostCheckResult> {
  const servers = parseNameServers((await read(resolvConfPath)) ?? '')
  const others = servers.filter((address) => address !== nameServerAddress)
  if (others.length > 0 && others.length < servers.length) {
    const message = `${resolvConfPath} also names ${others.join(', ')}: programs with musl, as on Alpine, ask all servers at once, and may miss names of the cluster`
    return error('resolv-conf-changed', message, `move the other name servers to ${upstreamConfPath}, then: ${setUp}`)
  }
  if (await resolvesClusterNames(addressesOf)) return good(`this machine resolves ${clusterDomain}`)
  if (others.length > 0 && (await read(upstreamConfPath)) !== undefined) {
    const hint = `keep that program from writing the file (NetworkManager: rc-manager=unmanaged; dhcpcd: nohook resolv.conf), then: ${setUp}`
    return error(
      'resolv-conf-changed',
      `another program has rewritten ${resolvConfPath}: it names ${others.join(', ')}`,
      hint,
    )
  }
  const hint = `check that the line "hosts:" of /etc/nsswitch.conf has "dns", then: ${setUp}`
  return error('names-unresolved', `the name server answers, but this machine does not resolve ${nameServerName}`, hint)
}

/** Asks from one running container of each kind, as its resolv.conf says. musl needs every server there to know the name. */
async function checkContainers(probe: HostProbe): Promise<readonly HostCheckResult[]> {
  if (!probe.isRoot) return []
  const containers = (await Promise.all(['docker', 'podman'].map((client) => listContainers(probe, client)))).flat()
  const kinds = new Map(containers.map((one) => [`${one.client} ${one.networks} ${one.servers}`, one]))
  const results = [...kinds.values()].map(async ({ client, name, pid, servers }) => {
    const answers = await Promise.all(servers.map((server) => probe.resolvesInContainer(pid, server)))
    const failing = servers.filter((_, index) => !answers[index])
    if (failing.length === 0) return good(`the ${client} container ${name} resolves ${clusterDomain}`)
    const message = `the ${client} container ${name} gets no names of the cluster from ${failing.join(', ')}`
    if (failing.includes(nameServerAddress))
      return warning(
        'container-firewall',
        message,
        `let containers reach ${nameServerAddress}, port 53: nft list ruleset`,
      )
    const hint = `restart it (if no unit runs it, with --dns ${nameServerAddress}); if that does not help, first run: ${setUp} --resolv-conf`
    return warning('container-names', message, hint)
  })
  return Promise.all(results)
}

async function listContainers({ run, read }: HostProbe, client: string) {
  // `docker ps` would start a daemon that is stopped.
  if (client === 'docker' && (await run('systemctl', 'is-active', 'docker.service'))?.trim() !== 'active') return []
  const ids = (await run(client, 'ps', '--quiet'))?.match(/^[0-9a-f]{12,}$/gm) ?? []
  const format = '{{.State.Pid}} {{.Name}} {{range $name, $_ := .NetworkSettings.Networks}}{{$name}},{{end}}'
  const listing =
    ids.length === 0 ? '' : ((await run(client, 'container', 'inspect', '--format', format, ...ids)) ?? '')
  const containers = await Promise.all(
    Array.from(listing.matchAll(/^([1-9]\d*) \/?(\S+) (\S+)$/gm), async ([, pid = '', name = '', networks = '']) => {
      const servers = parseNameServers((await read(`/proc/${pid}/root${resolvConfPath}`)) ?? '').slice(0, 3)
      return { client, name, pid, networks, servers }
    }),
  )
  return containers.filter(({ networks, servers }) => networks !== 'none,' && servers.length > 0)
}
