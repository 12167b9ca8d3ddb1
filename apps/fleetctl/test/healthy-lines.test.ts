/**
 * Each line that `fleetctl status` prints for a healthy cluster, the observation behind it, and faults that make it false.
 * The faults of real machines are in tools/lab/e2e-install: machine-faults, fencing, real-kernel and status.
 */
import type { FleetCertificate } from '@cluster/fleet-api'
import { createFleetOps, withUnitProblems } from '@cluster/fleet-ops/internal'
import { testMachineId } from '@cluster/testing/internal'
import { describe, expect, it } from 'vitest'
import { openFaultyCluster } from './faulty-cluster.ts'
import { service } from './running-world.ts'

/** `shop/web.service` runs on the agent m4. */
async function openHealthyCluster() {
  const faulty = await openFaultyCluster()
  const { cluster, ports, fleetctlOn } = faulty
  const valid = { notAfter: '2099-01-01T00:00:00.000Z', isOverdue: false }
  const certificate: FleetCertificate = {
    ...valid,
    machineId: testMachineId(1),
    backup: { at: '2020-01-01T00:00:00.000Z', isOverdue: false },
  }
  ports.certificates = async () => [certificate, { ...valid, machineId: testMachineId(3) }]
  const text = service('[X-Fleet]', `MachineID=${testMachineId(3)}`, 'Port=auto', 'MinReadySec=0', 'Recover=no')
  await cluster.wait(createFleetOps(cluster.client, { clock: cluster.clock }).apply('shop', { 'web.service': text }))
  await cluster.clock.advance(20_000)
  return {
    ...faulty,
    agent: cluster.machine(3),
    /** What m2 reports about its certificate and its backup. */
    report: (facts: Partial<FleetCertificate>) => void Object.assign(certificate, facts),
    /** The machine that places units. */
    leader: async () => {
      const { machine } = JSON.parse((await fleetctlOn(3, ['engine', '--output', 'json'])).stdout)
      return cluster.machines.findIndex(({ id }) => id === machine)
    },
  }
}

type Healthy = Awaited<ReturnType<typeof openHealthyCluster>>

type HealthyLine = {
  readonly line: RegExp
  readonly observation: string
  /** Each makes the line false. The line must then disappear, or a problem with `code` must contradict it. */
  readonly faults: Readonly<Record<string, { readonly cause: (healthy: Healthy) => unknown; readonly code: string }>>
}

const healthyLines: readonly HealthyLine[] = [
  {
    line: /^4 machines;/,
    observation: 'each fleetd renews its key, with the result of a question to systemd and of a write to its disk',
    faults: {
      'a power cut': { cause: ({ agent }) => agent.powerOff(), code: 'lost' },
      'a partition': { cause: ({ cutOff }) => cutOff.add(3), code: 'lost' },
      'a systemd that hangs': { cause: ({ agent }) => agent.systemd.hang(), code: 'cannot-run-units' },
      'the loss of D-Bus': { cause: ({ agent }) => agent.systemd.disconnect(), code: 'cannot-run-units' },
      'a full disk': { cause: ({ fullDisks }) => fullDisks.add(3), code: 'cannot-run-units' },
    },
  },
  {
    line: /; m\d places units$/,
    observation: "that machine renews the engine's lease",
    faults: {
      'the end of all engines': {
        async cause({ cluster }) {
          for (const machine of cluster.machines.slice(0, 3)) {
            await machine.stopForRestart()
            await machine.start({ engineDisabled: true })
          }
        },
        code: 'no-leader',
      },
      'the death of the leader': {
        cause: async ({ cluster, leader }) => cluster.machine(await leader()).kill(),
        code: 'member-silent',
      },
    },
  },
  {
    line: /^3 store members: failure tolerance 1$/,
    observation: 'each member answers, has a leader, and has flushed a recent write to its log',
    faults: {
      'a member that is cut off': { cause: ({ cutOff }) => cutOff.add(2), code: 'member-silent' },
      'a disk that hangs': {
        cause: ({ members }) => Object.assign(members[2] ?? {}, { stall: 'log' }),
        code: 'member-stalled',
      },
      'a member without a leader': {
        cause: ({ members }) => Object.assign(members[2] ?? {}, { stall: 'no-leader' }),
        code: 'member-stalled',
      },
    },
  },
  {
    line: /^2 certificates: valid until /,
    observation: 'each machine reports the certificate that it uses',
    faults: {
      'a missed renewal': { cause: ({ report }) => report({ isOverdue: true }), code: 'certificate-not-renewed' },
    },
  },
  {
    line: /^store backup: /,
    observation: 'each member reports its newest nightly backup, and the error of its last attempt',
    faults: {
      'a failed backup': {
        cause: ({ report }) => report({ backup: { isOverdue: false, error: 'ENOSPC' } }),
        code: 'backup',
      },
      'a missed backup': { cause: ({ report }) => report({ backup: { isOverdue: true } }), code: 'backup' },
    },
  },
  {
    line: /^1 unit: 1 running, 0 waiting, 0 failed$/,
    observation: 'systemd signals each change of a unit, and still answers a question',
    faults: {
      'a crash': { cause: ({ agent }) => agent.systemd.crash('web.service'), code: 'failed' },
      'an exit': { cause: ({ agent }) => agent.systemd.finish('web.service'), code: 'stopped' },
      'a crash under a systemd that hangs': {
        cause: ({ agent: { systemd } }) => [systemd.hang(), systemd.crash('web.service')],
        code: 'cannot-run-units',
      },
    },
  },
  {
    line: /^1 application: 1 ready$/,
    observation: 'each instance passes its health check, on a machine whose states are current',
    faults: {
      'a server that does not answer': {
        cause: ({ agent }) => agent.failCheck('web.service', 'no answer'),
        code: 'not-ready',
      },
      'a crash under a systemd that hangs': {
        cause: ({ agent: { systemd } }) => [systemd.hang(), systemd.crash('web.service')],
        code: 'cannot-run-units',
      },
      'a power cut': { cause: ({ agent }) => agent.powerOff(), code: 'lost' },
    },
  },
  {
    line: /^Everything is well\.$/,
    observation:
      'all of the above, probes through the overlay, the forward chains, the control groups of ended services, and the memory pressure that the kernel reports',
    faults: {
      'a tunnel that carries nothing': {
        cause({ agent, cluster }) {
          cluster
            .machine(0)
            .fleet()
            .reconfigure({ overlay: { subnet: '10.5.1.0/24', unreached: [] } })
          const unreached = [{ subnet: '10.5.1.0/24', port: 8472, size: 'any' } as const]
          agent.fleet().reconfigure({ overlay: { subnet: '10.5.4.0/24', unreached } })
        },
        code: 'overlay-unreachable',
      },
      'a firewall that forwards nothing to containers': {
        cause: ({ agent }) =>
          agent.fleet().reconfigure({ overlay: { subnet: '10.5.4.0/24', unreached: [], blockingChain: 'inet t f' } }),
        code: 'forwarding-blocked',
      },
      'a process that outlives its unit': {
        cause: ({ agent: { systemd } }) => [systemd.leaveProcess('web.service'), systemd.finish('web.service')],
        code: 'leftover',
      },
      'a lack of memory': {
        cause: ({ agent }) => agent.fleet().reconfigure({ memoryPressure: {} }),
        code: 'memory-pressure',
      },
    },
  },
]

/** These lines give the time of a past observation, or count machines that are registered, and so stay true. */
const staysTrue = /certificate|store backup|machines/

it('the table has each line of a healthy status', async () => {
  await using healthy = await openHealthyCluster()
  const { exit, stdout } = await healthy.fleetctlOn(0, ['status'])
  const lines = stdout.trimEnd().split('\n')
  expect(exit).toBe(0)
  expect(lines.filter((printed) => !healthyLines.some(({ line }) => line.test(printed)))).toEqual([])
  expect(healthyLines.filter(({ line }) => !lines.some((printed) => line.test(printed)))).toEqual([])
})

describe.each(healthyLines)('$line, because $observation', ({ line, faults }) => {
  it.each(Object.entries(faults))('status notices %s within a minute', async (_, { cause, code }) => {
    await using healthy = await openHealthyCluster()
    const status = (...flags: string[]) => healthy.fleetctlOn(1, ['status', ...flags])
    const before = (await status()).stdout.split('\n').find((printed) => line.test(printed))
    await cause(healthy)
    healthy.updateConnections()
    await healthy.cluster.clock.advance(59_000)
    const { troubles } = JSON.parse((await status('--output', 'json')).stdout)
    expect(withUnitProblems(troubles).map((problem) => problem.code)).toContain(code)
    if (!staysTrue.test(line.source)) expect((await status()).stdout.split('\n')).not.toContain(before)
  })
})
