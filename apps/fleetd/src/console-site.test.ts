import { expect, it } from 'vitest'
import { chooseConsoleSite } from './console-site.ts'

it.each([
  [{ console: true, agentView: 'auto' }, true, 'only an agent'],
  [{ console: true, agentView: 'slice' }, false, 'agent_view = slice'],
  [{ console: false, agentView: 'auto' }, false, 'console = false'],
] as const)('with %j, and isAgent %s, fleetd serves no console and says why', (config, isAgent, reason) =>
  expect(chooseConsoleSite(config, { isAgent, programFolder: '/' })).toEqual({
    kind: 'off',
    reason: expect.stringContaining(reason),
  }),
)

it('a member serves the console', () => {
  const site = chooseConsoleSite({ console: true, agentView: 'auto' }, { isAgent: false, programFolder: '/' })
  expect(site.kind).toBe('files')
})
