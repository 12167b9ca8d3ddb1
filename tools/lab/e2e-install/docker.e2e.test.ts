/** The blocks for docker in docs/containers.md, on the package with Debian's docker. */
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { openPackagedCluster } from './guide.ts'

const blocks = readMarkedBlocks('containers.md')

it('a member and an agent each serve the page of their container, in which commands run', async () => {
  await using guideLab = await openPackagedCluster({ members: 1, agents: 1, engine: 'docker' })
  const { lab, type, sh } = guideLab
  await lab.run('m1', ['tee', '/root/web@.service'], { input: blocks.get('unit:web@.service') ?? '' })
  await type('m1', 'procedure:units', blocks)
  for (const { address } of lab.machines) {
    await until(() => sh('m1', `curl -sf --max-time 5 http://${address}/`), {
      what: `a page at ${address}`,
      is: Boolean,
    })
  }
  expect(await sh('m1', 'echo input | fleetctl exec web@1 -- sh -c "cat; ls /.dockerenv"')).toBe('input\n/.dockerenv\n')
  expect(await sh('m1', 'fleetctl run web@2 -- ls /.dockerenv </dev/null')).toBe('/.dockerenv\n')
  expect(await sh('m1', 'fleetctl logs -n all web@')).toMatch(/web@1.*web@2|web@2.*web@1/s)
  expect(await sh('m1', 'fleetctl top web@')).toMatch(/web@1.service\s+node.*web@2.service\s+node/s)
  await sh(
    'm1',
    'fleetctl exec web@1 -- env -i sh -c "setsid sleep 98765 >/dev/null 2>&1 & until pidof sleep; do :; done" </dev/null',
  )
  expect(await sh('m1', 'fleetctl exec web@1 -- ps </dev/null')).not.toContain('98765')
  await sh('m1', 'fleetctl destroy web@1 web@2')
  await until(() => sh('m2', 'docker ps -q'), { what: 'no container on the agent', is: (list) => list === '' })
  expect(await type('m2', 'procedure:leftovers', blocks)).toMatch(/^CONTAINER ID/)
})

it('the guide has no block that is not typed here or with podman', () => {
  expect([...blocks.keys()].sort()).toEqual([
    'podman:quadlet',
    'procedure:leftovers',
    'procedure:units',
    'unit:web@.service',
  ])
})
