import {
  defaultPolicy,
  describeTaskReason,
  fleetPolicy,
  fleetRankOnly,
  planCluster,
  unitFromText,
  withConstraints,
} from '@cluster/scheduler'

const db = unitFromText('db.service', '[X-Fleet]\nSticky=true\n')
const units = withConstraints([db], { homes: new Map([['db.service', 'm2']]) })
const state = { machines: [{ id: 'm1' }, { id: 'm2' }], units, rankOnly: fleetRankOnly }
for (const policy of [defaultPolicy, fleetPolicy]) {
  for (const { machine, reason } of planCluster(state, { policy }).tasks)
    console.log(machine, describeTaskReason(reason))
}
