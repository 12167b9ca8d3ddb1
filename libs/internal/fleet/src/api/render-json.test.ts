import { renderGoJson } from '@cluster/go-text'
import { runSync } from '@cluster/scheduler/internal'
import { expect, it } from 'vitest'
import { renderGoJsonYielding } from './render-json.ts'

it('renders a large value in pieces, with the same text, and a small one at once', () => {
  const items = Array.from({ length: 3000 }, (_, at) => ({ at, text: '<é\b'.repeat(9), none: null, list: [] }))
  const value = { absent: undefined, '<key>': [{ items }, null, 'a'.repeat(70_000)], last: {} }
  expect(runSync(renderGoJsonYielding(value))).toBe(renderGoJson(value))
  expect([...renderGoJsonYielding(value)].length).toBeGreaterThan(5)
  expect([...renderGoJsonYielding(items.slice(0, 100))]).toEqual([])
})
