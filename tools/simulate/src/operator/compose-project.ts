/** Renders the services of a Compose project. A script writes the service `db` of `wiki/` as `wiki/wiki-db.compose`. */
import type { Settings } from './script.ts'
import { commandOf, givenOf, sectionOf, stemOf } from './unit-files.ts'

const serviceOf = (name: string): string => stemOf(name).replace(/^\w+-/, '')
const variableOf = (path: string): string => `PASSWORD_${serviceOf(path)}`

/** `compose.yaml` and `.env` of the folder that `path` is in. `Password=` is a variable of `.env`, and `Network=` an external network. */
export function renderComposeProject(path: string, files: ReadonlyMap<string, Settings>): ReadonlyMap<string, string> {
  const folder = path.replace(/[^/]*$/, '')
  const own = [...files].filter(([file]) => file.startsWith(folder) && file.endsWith('.compose'))
  const services = Object.fromEntries(own.map(([file, settings]) => [serviceOf(file), renderService(file, settings)]))
  const networks = Object.fromEntries(
    own.flatMap(([, { Network }]) => (Network ? [[Network, { external: true }]] : [])),
  )
  return new Map([
    [
      `${folder}compose.yaml`,
      JSON.stringify({ name: folder.slice(0, -1), services, volumes: { pages: null }, networks }, undefined, 2),
    ],
    [`${folder}.env`, own.map(([file, { Password = '' }]) => `${variableOf(file)}=${Password}\n`).join('')],
  ])
}

function renderService(path: string, settings: Settings) {
  const { Password, DependsOn, WaitsFor, Replicas, Network, ...others } = Object.fromEntries(givenOf(settings))
  const { Restart, PublishPort, Volume, TimeoutStopSec } = others
  return {
    image: 'example.org/workload:1',
    command: commandOf(settings),
    restart: Restart,
    ports: PublishPort && [PublishPort],
    volumes: Volume && [Volume],
    networks: Network && [Network],
    stop_grace_period: TimeoutStopSec && `${TimeoutStopSec}s`,
    environment: Password && { PASSWORD: `$${variableOf(path)}` },
    deploy: Replicas && { replicas: Replicas },
    depends_on: {
      ...(DependsOn && { [serviceOf(DependsOn)]: { condition: 'service_healthy' } }),
      ...(WaitsFor && { [serviceOf(WaitsFor)]: { condition: 'service_completed_successfully' } }),
    },
    'x-fleet': Object.fromEntries(Object.entries(others).filter(([key]) => sectionOf(key) === 'X-Fleet')),
  }
}
