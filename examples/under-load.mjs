// Runs a command while sending HTTP requests to the ready instances of a template, and counts the answers:
//   node under-load.mjs www@ fleetctl apply --yes shop/
// It follows the instances as a load balancer would, through fleetd's API. It repeats no request that has failed.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { get } from 'node:http'
import { json, text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

const [template, program, ...args] = process.argv.slice(2)
const socketPath = process.env.FLEETCTL_ENDPOINT?.replace('unix://', '') ?? '/run/fleet.sock'

async function request(options) {
  const [response] = await once(get({ ...options, agent: false, signal: AbortSignal.timeout(10_000) }), 'response')
  if (response.statusCode === 200) return response
  response.resume()
  throw new Error(`status ${response.statusCode}`)
}

async function list(path, field, query = '') {
  const { [field]: items = [], nextPageToken } = await json(
    await request({ socketPath, path: `/fleet/v1/${path}${query}` }),
  )
  if (nextPageToken === undefined) return items
  return [...items, ...(await list(path, field, `?nextPageToken=${encodeURIComponent(nextPageToken)}`))]
}

async function readyInstances() {
  const [states, machines] = await Promise.all([list('state', 'states'), list('machines', 'machines')])
  return states
    .filter(({ name, systemdActiveState }) => name.startsWith(template) && systemdActiveState === 'active')
    .filter(({ report }) => report?.health?.status === 'passing')
    .map(({ machineID, report }) => ({
      host: machines.find(({ id }) => id === machineID)?.primaryIP,
      port: Object.values(report.ports)[0],
    }))
}

let instances = await readyInstances()
let exitCode
const answers = new Map()
const failures = new Map()
const count = (counts, key) => counts.set(key, (counts.get(key) ?? 0) + 1)

async function followInstances() {
  while (exitCode === undefined) {
    await sleep(100)
    // While the cluster cannot be read, the last list stands.
    instances = await readyInstances().catch(() => instances)
  }
}

async function sendRequests() {
  for (let turn = 0; exitCode === undefined; turn++) {
    try {
      if (instances.length === 0) throw new Error('no instance is ready')
      count(answers, (await text(await request(instances[turn % instances.length]))).trim())
    } catch (error) {
      count(failures, error.message)
    }
    await sleep(10)
  }
}

const loops = [followInstances(), sendRequests()]
exitCode = (await once(spawn(program, args, { stdio: 'inherit' }), 'exit'))[0] ?? 1
await Promise.all(loops)

const sum = (counts) => [...counts.values()].reduce((total, number) => total + number, 0)
const details = [...answers, ...failures].map(([answer, number]) => `${number} × "${answer}"`)
console.log(`${sum(answers) + sum(failures)} requests, ${sum(failures)} failed: ${details.join(', ')}`)
process.exitCode = exitCode
