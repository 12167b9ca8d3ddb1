/** `start --replace` and `restart` of several copies on the package, with the printed way back typed in a shell. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type GuideLab, openPackagedCluster } from './guide.ts'

let cluster: GuideLab
beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 1, agents: 1 })
}, 600_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

const sh = (script: string): Promise<string> => cluster.sh('m1', script)

/** The argument of each `sleep` that runs. The machines share no processes. */
const running = async (): Promise<readonly string[]> => {
  const lists = await Promise.all(['m1', 'm2'].map((name) => cluster.sh(name, "pgrep -af '^/bin/sleep 7' || true")))
  return lists.join('').match(/7\d+$/gm) ?? []
}

it.each([
  ['web@.service', 'web@1 web@2', 'MaxUnavailable=1'],
  ['edge.service', 'edge', 'Global=true'],
])('a version of %s that dies after three seconds reaches one copy, and a good one all', async (file, names, rule) => {
  const write = (command: string): string =>
    `printf '[Service]\\nExecStart=${command}\\nRestart=always\\nRestartSec=2\\n[X-Fleet]\\n${rule}\\n' > ${file}`
  await sh(`${write('/bin/sleep 7001')}; fleetctl start ${names}`)
  const failed = await sh(
    `${write('/bin/sh -c "sleep 3; exit 1"')}; fleetctl start --replace ${names} 2>&1 || echo "#$?"`,
  )
  expect(failed).toMatch(/did not stay ready for 5 s[\s\S]*#1\n$/)
  expect(await running()).toEqual(['7001'])
  await sh(failed.split('To go back:\n')[1] ?? 'false')
  expect(await running()).toEqual(['7001', '7001'])
  await sh(`${write('/bin/sleep 7002')}; fleetctl start --replace ${names}; fleetctl restart ${names}`)
  expect(await running()).toEqual(['7002', '7002'])
  await sh(`fleetctl destroy ${names}`)
})
