import { planCluster, SchedulerError } from '@cluster/scheduler'

try {
  planCluster({ machines: [{ id: 'm1' }, { id: 'm1' }], units: [] })
} catch (error) {
  if (!(error instanceof SchedulerError)) throw error
  console.log(error.code)
}
