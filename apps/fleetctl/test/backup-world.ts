/** A cluster with the application `shop`, whose database has `Backup=`. */
import { createTestCluster, type TestClusterOptions } from '@cluster/testing/internal'
import { expect, onTestFinished } from 'vitest'
import { advance, fleetctlIn, machines, worldAround } from './world.ts'

type MachineOptions = Partial<Exclude<TestClusterOptions['machines'], number | undefined>[number]>

/** A service with these lines in `[Service]` and in `[X-Fleet]`. */
export const serviceText = (service: string, fleet = ''): string =>
  `[Service]\nExecStart=/bin/serve\n${service}\n[X-Fleet]\nMinReadySec=1\nReadyTimeoutSec=20\n${fleet}\n`

export const database = serviceText('Restart=always\nStateDirectory=shop', 'Backup=daily\nBackupPauseSec=30')

export type BackupWorld = Awaited<ReturnType<typeof openBackupWorld>>

/** Three machines with the secret `shop/restic.env`, and `shop/db.service` as a file that is not applied yet. */
export async function openBackupWorld(options: readonly MachineOptions[] = []) {
  const cluster = await createTestCluster({
    // Frequent heartbeats would take most of the processor time of a test that waits.
    config: { agentTtlSeconds: 15, engineIntervalMs: 3000 },
    machines: machines.map((machine, at) => ({ ...machine, ...options[at] })),
  })
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  const world = worldAround(cluster)
  const run = async (line: string, stdin = '') => {
    const { exit, stdout, stderr } = await fleetctlIn(world, line.split(' '), { stdin, startMs: cluster.clock.nowMs() })
    return { exit, output: stdout + stderr }
  }
  const succeed = async (line: string, stdin?: string): Promise<string> => {
    const { exit, output } = await run(line, stdin)
    expect(exit, output).toBe(0)
    return output
  }
  const backup = async (unit = 'db.service') =>
    (await cluster.client.listHomes()).backups?.find((each) => each.unit === unit)
  async function until(isReached: () => unknown, stepMs = 500): Promise<void> {
    for (let step = 0; !(await isReached()); step++) {
      if (step === 300) throw new Error(`not reached: ${isReached}\n${JSON.stringify(await backup())}`)
      await advance(world, stepMs)
    }
  }
  await succeed('secret init')
  await succeed('secret set --yes shop/restic.env', 'RESTIC_REPOSITORY=/mnt/backup\nRESTIC_PASSWORD=sesame-sesame\n')
  world.files.set('shop/db.service', database)
  return { world, cluster, run, succeed, backup, until }
}
