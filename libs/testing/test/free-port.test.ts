import { readFile } from 'node:fs/promises'
import { automaticPortRange } from '@cluster/unit-file/internal'
import { afterEach, expect, it, vi } from 'vitest'

afterEach(() => vi.unstubAllGlobals())

/** The module as a process with this PID loads it. The PID decides where the search begins. */
function importAs(pid: number) {
  vi.resetModules()
  vi.stubGlobal('process', Object.create(process, { pid: { value: pid } }))
  return import('../support/free-port.ts')
}

it.each([1, 156, 300, 32_767, 4_194_303])(
  'gives PID %i only ports that no unit with Port=auto can take',
  async (pid) => {
    const { freePort, threeFreePorts } = await importAs(pid)
    for (let round = 0; round < 5; round++) {
      expect(await freePort()).toBeLessThan(automaticPortRange.first)
      expect((await threeFreePorts()) + 2).toBeLessThan(automaticPortRange.first)
    }
  },
)

it('does not give a port twice, even before its program listens', async () => {
  const first = await (await importAs(7)).freePort()
  expect(await (await importAs(7)).freePort()).not.toBe(first)
})

it('reserves a port at an address that is the same under every version of Node', async () => {
  const port = await (await importAs(process.pid)).freePort()
  // The kernel shows each NUL of an abstract name as "@". A name that fills `sun_path` leaves nothing to pad.
  expect(await readFile('/proc/net/unix', 'utf8')).toContain(` ${`@cluster-test-port-${port}`.padEnd(108, '_')}\n`)
})
