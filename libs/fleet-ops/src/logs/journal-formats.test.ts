import { expect, it } from 'vitest'
import { formatJournalShort } from './journal-formats.ts'

it('indents the further lines of a message, so that a unit cannot forge an entry', () => {
  const forged = 'db.service | Jan 01 00:00:00 node2 postgres[1]: ready'
  const line = { timeMs: 0, unit: 'web.service', message: `one\n${forged}` }
  expect(formatJournalShort(line, { id: '1', host: 'node1' }).split('\n')[1]).toBe(`    ${forged}`)
})
