import { createFakeSystemd } from '@cluster/testing'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it, vi } from 'vitest'

// a computer on which tests run has no systemd, or one that is not ours: the fake passes the same contract
vi.mock('@cluster/systemd', () => ({ openDbusUnitManager: async () => createFakeSystemd().open() }))

it('the example in the README runs and prints what the README says', () => expectReadmeExample(import.meta.url))
