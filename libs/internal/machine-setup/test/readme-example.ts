import { tmpdir } from 'node:os'
import { describeRefusal, describeStep, prepareSetup } from '@cluster/machine-setup'
import { systemClock } from '@cluster/prelude'

const home = `${tmpdir()}/machine-setup-example`
const host = {
  configFile: `${home}/fleet.conf`,
  stateDirectory: home,
  machineId: { own: '1a000000000000000000000000000001' },
  clock: systemClock,
  signal: new AbortController().signal,
  runProgram: async () => undefined,
  askSecret: async () => '',
  notify: console.warn,
}

// These change nothing. `executeSetup(host, plan)` would.
const init = await prepareSetup(host, { kind: 'init', address: '127.0.0.1' })
const recover = await prepareSetup(host, { kind: 'recover' })

for (const [name, plan] of Object.entries({ init, recover })) {
  const lines =
    plan.kind === 'refused' ? [describeRefusal(plan.refusal).message] : plan.steps.map((step) => describeStep(step)[0])
  for (const line of lines) console.log(`${name}: ${line}`)
}
