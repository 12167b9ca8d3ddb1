import { expect, it } from 'vitest'
import type { BusCall } from './bus.ts'
import { unitObjectPath } from './object-path.ts'
import { findStoppedRequirements } from './stopped-requirements.ts'

const stoppedAt = (seconds: number, ActiveState: string): Readonly<Record<string, unknown>> => ({
  ActiveState,
  ActiveExitTimestampMonotonic: seconds * 1e6,
  InactiveEnterTimestampMonotonic: seconds * 1e6,
})

it.each([
  ['has stopped with the unit', stoppedAt(99.5, 'inactive'), [{ isActive: false }]],
  ['is still stopping', stoppedAt(0, 'deactivating'), [{ isActive: false }]],
  ['waits for its stop job', { ...stoppedAt(0, 'active'), Job: [7, '/job/7'] }, [{ isActive: false }]],
  ['runs again', stoppedAt(101, 'active'), [{ isActive: true }]],
  ['was restarted long before', stoppedAt(50, 'active'), []],
  ['is a oneshot', { ...stoppedAt(101, 'inactive'), ActiveExitTimestampMonotonic: 0 }, []],
])(
  'tells whether a stop came from a requirement that %s',
  async (_, docker: Readonly<Record<string, unknown>>, found) => {
    const call = async ({ path, body = [] }: BusCall) => [
      { value: (path === unitObjectPath('docker.service') ? docker : stoppedAt(100, 'inactive'))[String(body[1])] },
    ]
    const connection = { call, isOpen: () => true, close: () => undefined }
    expect(await findStoppedRequirements(connection, 'web.service', ['docker.service'])).toMatchObject(found)
  },
)
