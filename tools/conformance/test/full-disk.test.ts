/** The built programs with a full disk behind stdout or stderr. */
import { freePort } from '@cluster/testing/support/free-port'
import { afterAll, expect, it } from 'vitest'
import { openPrograms } from './programs.ts'

const programs = openPrograms()
afterAll(() => programs[Symbol.asyncDispose]())

async function run(line: string, before: string) {
  const { ended, said } = programs.start(line, { before })
  return { exitCode: await ended, stderr: said() }
}

const full = {
  exitCode: 1,
  stderr:
    'Error: cannot write to stdout: no space left on device\nThe output is incomplete. Free some space, or send it elsewhere.\n',
}

it.each(['fleetctl', 'kvctl', 'cactl', 'cloudinit', 'flanneld', 'fleetd', 'kvd'])(
  '%s says that its help could not be written, and fails',
  async (program) => expect(await run(`${program} --help`, 'exec >/dev/full')).toEqual(full),
)

it('a command fails if only a part of its last write fits', async () =>
  expect(await run('flanneld completion bash', 'ulimit -f 1; exec >completion')).toEqual({
    exitCode: 1,
    stderr: 'Error: cannot write to stdout: file too large\nThe output is incomplete. Send it elsewhere.\n',
  }))

it('kvd and fleetd serve although their logs cannot be written, and their clients report a full stdout', async () => {
  const [store, api] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`]
  const before = 'exec >/dev/full 2>&1'
  programs.start(`kvd --listen-client-urls=${store} --advertise-client-urls=${store}`, { before })
  programs.start(
    `fleetd --machine-id=${'1'.repeat(32)} --unit-manager=process --process-dir=${programs.folder}/units
     --public-ip=127.0.0.1 --etcd-servers=${store} --listen=${api}`,
    { before },
  )
  await expect.poll(async () => (await fetch(`${api}/fleet/v1/machines`)).text()).toContain('1'.repeat(32))

  expect(await run(`fleetctl --endpoint=${api} list-units`, 'exec >/dev/full')).toEqual(full)
  expect(await run(`kvctl --endpoints=${store} set /a 1`, 'exec >/dev/full')).toEqual(full)
  // An endless command ends.
  expect(await run(`kvctl --endpoints=${store} watch --forever --after-index=1 /a`, 'exec >/dev/full')).toEqual(full)
})
