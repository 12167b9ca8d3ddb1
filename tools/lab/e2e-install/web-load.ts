/** A web server and its client, as scripts for the Node of the package. */

/** The path of that Node. */
export const node = '/usr/lib/cluster/node/bin/node'

/** Listens only on the machine's address, dies at SIGTERM, and answers 500 while /run/broken exists. */
export const server = `require('node:http').createServer((_, response) => {
  response.statusCode = require('node:fs').existsSync('/run/broken') ? 500 : 200
  setTimeout(() => response.end('ok'), 60)
}).listen(process.argv[2], Object.values(require('node:os').networkInterfaces()).flat().find(({ address }) => address.startsWith('172.30.')).address)`

/** Sends requests to the ready instances, which it looks up twice a second, until /run/enough exists. */
export const client = `import { existsSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { json, text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
const ask = (options) => new Promise((resolve, reject) => get({ ...options, agent: false }, resolve).on('error', reject))
const api = async (path) => json(await ask({ socketPath: '/run/fleet.sock', path: '/fleet/v1/' + path }))
const result = { served: 0, lost: [] }
while (!existsSync('/run/enough')) {
  const [{ states }, { machines }] = await Promise.all([api('state'), api('machines')])
  for (let round = 0; round < 3; round++) {
    for (const { name, machineID, systemdActiveState, report } of states) {
      const host = machines.find(({ id }) => id === machineID)?.primaryIP
      if (systemdActiveState !== 'active' || report.health?.status !== 'passing' || !host) continue
      ask({ host, port: report.ports.http }).then(text).then(() => result.served++, (error) => result.lost.push(name + ' ' + error))
    }
    await setTimeout(170)
  }
  writeFileSync('/run/client-runs', '')
}
await setTimeout(1000)
console.log(JSON.stringify(result))`
