/**
 * Runs a group of machines in a separate process. Each message is the number of machines to power off; the reply is a
 * `Census`.
 */

import { connectEtcd2 } from '@cluster/kv-client'
import { systemClock } from '@cluster/prelude/system'
import { bootGroup } from './machines.ts'

const [endpoint = '', plan = ''] = process.argv.slice(2)
// A thousand machines share this event loop, so answers wait in it for longer than fleetd's default of one second.
const connect = () => connectEtcd2({ endpoints: [endpoint], requestTimeoutMs: 10_000, probeMs: 2500 })
const group = bootGroup(JSON.parse(plan), connect, systemClock)

process.on('message', async (count: number) => {
  if (count > 0) await group.powerOff(count)
  process.send?.(await group.census())
})
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
