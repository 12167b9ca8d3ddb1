/** Timers, sockets, paths, mounts and oneshots do on the next machine what their users expect. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { readUnitState, waitForUnitMachine } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import { fleetctlDone, freshCluster, keyOf, prefix, theLab } from './scenario.ts'

const mount = 'srv-work.mount'
/** Leaves a file on the mount. Only the services say where they belong: what starts them follows by itself. */
const leaves = (file: string, more = ''): string =>
  `[Unit]\nRequires=${mount}\nAfter=${mount}\n[Service]\nType=oneshot\nExecStart=/bin/touch /srv/work/${file}\n${more}[X-Fleet]\nMachineOf=${mount}\n`

const started = {
  [mount]: '[Mount]\nWhat=tmpfs\nWhere=/srv/work\nType=tmpfs\n',
  'job.service': leaves('job'),
  'tick.timer': '[Timer]\nOnActiveSec=100ms\nAccuracySec=10ms\n',
  'door.socket': '[Socket]\nListenStream=127.0.0.1:7007\n',
  'inbox.path': '[Path]\nPathExists=/run/letter\n',
}
const loaded = {
  'tick.service': leaves('timer'),
  'door.service': leaves('socket', 'ExecStart=/bin/sleep infinity\n'),
  'inbox.service': leaves('path', 'ExecStart=/bin/rm /run/letter\n'),
}

beforeAll(freshCluster)
afterAll(async () => {
  // Nobody has accepted the connection, so the socket would start its service again after every stop.
  await theLab().keys.remove(`${prefix}/job/door.socket`)
  await freshCluster()
})

/** Triggers the socket and the path, and gives the files that the services have left. */
async function use(machine: string): Promise<string> {
  const lab = theLab()
  await until(() => lab.exec(machine, ['bash', '-c', 'touch /run/letter; true > /dev/tcp/127.0.0.1/7007']), {
    what: `the socket listens on ${machine}`,
    everyMs: 300,
    is: ({ code }) => code === 0,
  })
  return until(() => lab.run(machine, ['ls', '/srv/work']), {
    what: `all three services have run on ${machine}`,
    everyMs: 300,
    is: (names) => names.includes('path\nsocket\ntimer'),
  })
}

it('after a power cut they work on another machine, and a finished oneshot stays done', async () => {
  const lab = theLab()
  await fleetctlDone(`load ${mount} ${Object.keys(loaded).join(' ')}`, { files: { ...started, ...loaded } })
  await fleetctlDone(`start ${Object.keys(started).join(' ')}`, { files: started })
  const first = await waitForUnitMachine(lab, mount)
  expect(await use(first)).toContain('job')
  await until(() => keyOf('job/job.service/ended'), { what: 'the end of the job', is: (text) => text !== undefined })

  await lab.kill(first)
  const second = await waitForUnitMachine(lab, mount, { not: first })
  await until(() => readUnitState(lab, second, 'job.service'), {
    what: 'the job is loaded',
    is: ({ loadState }) => loadState === 'loaded',
  })
  expect(await use(second)).not.toContain('job')
})
