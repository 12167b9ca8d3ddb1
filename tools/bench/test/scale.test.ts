import { expect, it } from 'vitest'
import { type PhaseResult, runScalePhases } from '../src/scale/scale.ts'
import { openVirtualTestbed } from '../src/scale/sites.ts'

it('a cluster of slices starts each unit once, reads nothing while idle, and moves nothing after a power cut', async () => {
  await using site = openVirtualTestbed()
  const phases: PhaseResult[] = []
  for await (const phase of runScalePhases(site, { machines: 8, units: 80, agentView: 'slice' })) phases.push(phase)
  expect(phases.map(({ seconds }) => seconds)).not.toContain(undefined)
  expect(phases).toMatchObject([
    { starts: 0 },
    { placements: 80, starts: 80 },
    { placements: 0, starts: 0, reads: 0 },
    { placements: 10, starts: 10 },
    { placements: 0, starts: 80 },
  ])
}, 300_000)
