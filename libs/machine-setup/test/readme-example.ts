import { tmpdir } from 'node:os'
import { describeRefusal, describeStep, type Host, prepareSetup } from '@cluster/machine-setup'
import { systemClock } from '@cluster/prelude/system'

const home = `${tmpdir()}/machine-setup-example`
const host: Host = {
  configFile: `${home}/fleet.conf`,
  stateDirectory: home,
  machineId: { own: '1a000000000000000000000000000001' },
  clock: systemClock,
  signal: new AbortController().signal,
  runProgram: async () => undefined,
  askSecret: async () => '',
  notify: console.warn,
}

for (const request of [{ kind: 'init', address: '127.0.0.1' }, { kind: 'recover' }] as const) {
  // This changes nothing. `executeSetup(host, plan)` would.
  const plan = await prepareSetup(host, request)
  const lines =
    plan.kind === 'refused' ? [describeRefusal(plan.refusal).message] : plan.steps.map((step) => describeStep(step)[0])
  for (const line of lines) console.log(`${request.kind}: ${line}`)
}
