import { describe, it } from 'vitest'
import { unitManagerContract } from '../src/contracts/unit-manager.ts'
import type { FakeHost } from '../src/fakes/fake-host.ts'
import { createFakeSystemd } from '../src/fakes/fake-systemd.ts'

/** Runs the programs of the cases that need a process. The other cases check the behaviour without one. */
const host: FakeHost = {
  spawn({ unit, argv, text, exit }) {
    if (!/^contract-(long|late|stubborn|crashed|looping|due)\./.test(unit)) return undefined
    if (argv[0] === '/bin/false') queueMicrotask(() => exit({ kind: 'exited', status: 1 }))
    return { terminate: () => text.includes('KillSignal=SIGWINCH') || exit({ kind: 'killed', signal: 15 }) }
  },
}

unitManagerContract({
  name: 'fake',
  machine: () => {
    const machine = createFakeSystemd({ host })
    return async () => machine.open()
  },
  runner: { describe, it },
})
