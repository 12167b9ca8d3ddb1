import { Resolver } from 'node:dns/promises'
import { openNameServer, parseZoneFile } from '@cluster/dns'

const ports = [{ name: 'http', protocol: 'tcp', port: 8080 }]
const web = [
  { label: '1', addresses: ['10.0.0.11'], ports, isReady: true },
  { label: '2', addresses: ['10.0.0.12'], ports, isReady: false },
]
const parsed = parseZoneFile(JSON.stringify({ names: { web } }))
if (!parsed.ok) throw new Error(parsed.error)

const server = await openNameServer({ listen: { address: '127.0.0.1', port: 0 }, zone: () => ({ zone: parsed.value }) })
const resolver = new Resolver()
resolver.setServers([`127.0.0.1:${server.port}`])

console.log(...(await resolver.resolve4('web.cluster.internal')))
console.log(...(await resolver.resolve4('2.web.cluster.internal')))
for (const { name, port } of await resolver.resolveSrv('_http._tcp.web.cluster.internal')) console.log(name, port)
await server.close()
