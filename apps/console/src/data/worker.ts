/** The worker of the real console: a session with the fleetd that has served the page. */
import { openSession } from '@cluster/cluster-view'
import { createFetchFleetClient } from '@cluster/fleet-api'
import { serveSession } from './protocol.ts'

serveSession((key) => {
  const fetchWithKey: typeof fetch = (url, init) => {
    const headers = new Headers(init?.headers)
    if (key !== undefined) headers.set('Authorization', `Bearer ${key}`)
    return fetch(url, { ...init, headers, credentials: 'omit' })
  }
  return openSession({ fleet: createFetchFleetClient({ fetch: fetchWithKey }) })
})
