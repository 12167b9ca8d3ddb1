/** A Quadlet folder with a volume stays with its data, on packaged machines with Debian's podman. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { machinesRunning } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'
import { untilProblems } from './remedy.ts'
import { untilWell } from './units.ts'

let cluster: GuideLab
beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 3, engine: 'podman' })
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

it.each([
  ['apply --yes', 'notes'],
  ['start', 'wiki'],
])('under %s, a counter survives a reboot, a power cut, a drain and a destroy', async (verb, name) => {
  const { lab, sh } = cluster
  /** Adds a line to the volume, wherever the container runs. */
  const increment = () =>
    until(
      async () => {
        const [machine = ''] = await machinesRunning(lab, `${name}.service`)
        const lines = await sh(machine, `podman exec systemd-${name} sh -c 'echo >> /data/count; wc -l < /data/count'`)
        return { machine, count: Number(lines) }
      },
      { what: `the container of ${name}`, everyMs: 1000, is: () => true },
    )
  await sh(
    'm1',
    `cd /home; mkdir ${name}; echo '[Volume]' > ${name}/${name}.volume
    cat > ${name}/${name}.container <<'END'
[Container]
Image=docker.io/library/busybox
Exec=sh -c "trap exit TERM; sleep 99999 & wait"
Volume=${name}.volume:/data
END
    fleetctl ${verb} ${name}/`,
  )
  const { machine } = await increment()
  const hostName = machine.replace('m', 'node')

  await lab.reboot(machine)
  expect(await increment()).toEqual({ machine, count: 2 })

  await lab.kill(machine)
  await untilProblems(cluster, machine === 'm1' ? 'm2' : 'm1', 'the waiting unit', (all) =>
    all.some(({ message, remedy }) => message.includes(name) && remedy.lastResort?.command?.includes('--leave-data')),
  )
  await lab.boot(machine)
  expect(await increment()).toEqual({ machine, count: 3 })

  await untilWell(cluster, 'm1')
  expect(await lab.exec('m1', ['fleetctl', 'drain', '--yes', hostName], { timeoutMs: 120_000 })).toMatchObject({
    code: 1,
  })
  expect(await increment()).toEqual({ machine, count: 4 })

  // Without its home, the folder would now go to a machine with fewer units.
  const id = (await sh(machine, 'cat /etc/machine-id')).trim()
  await sh(
    'm1',
    `cd /home; fleetctl uncordon ${hostName}; fleetctl destroy --yes ${name}/
    printf '[Service]\\nExecStart=/bin/sleep infinity\\n[X-Fleet]\\nMachineID=${id}\\n' > busy.service
    fleetctl start busy; fleetctl ${verb} ${name}/`,
  )
  expect(await increment()).toEqual({ machine, count: 5 })
  await sh('m1', `fleetctl destroy --yes ${name}/; fleetctl destroy busy`)
})
