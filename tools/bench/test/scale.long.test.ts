import { expect, it } from 'vitest'
import { type Phase, playScale } from '../src/scale/scale.ts'
import { openVirtualSite } from '../src/scale/sites.ts'

it('a cluster of slices starts each unit once, reads nothing while idle, and moves nothing after a power cut', async () => {
  await using site = openVirtualSite()
  const phases: Phase[] = []
  for await (const phase of playScale(site, { machines: 20, units: 200, agentView: 'slice' })) phases.push(phase)
  expect(phases.map(({ seconds }) => seconds)).not.toContain(undefined)
  expect(phases).toMatchObject([
    { starts: 0 },
    { placements: 200, starts: 200 },
    { placements: 0, starts: 0, reads: 0 },
    { placements: 10, starts: 10 },
    { placements: 0, starts: 200 },
  ])
}, 300_000)
