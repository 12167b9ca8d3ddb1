import { describe, it } from 'vitest'
import { unitManagerContract } from '../src/contracts/unit-manager.ts'
import { createFakeSystemd } from '../src/fakes/fake-systemd.ts'

unitManagerContract({
  name: 'fake',
  machine: () => {
    const machine = createFakeSystemd()
    return async () => machine.open()
  },
  runner: { describe, it },
})
