import { createFakeSystemd } from '@cluster/testing/internal'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it, vi } from 'vitest'

// The test machine has no systemd that we may use. The fake passes the same contract suite.
vi.mock('@cluster/systemd', () => ({ openDbusUnitManager: async () => createFakeSystemd().open() }))

it('the example in the README runs and prints what the README says', () => expectReadmeExample(import.meta.url))
