import { type FleetOps, FleetOpsError } from '@cluster/fleet-ops'

/** Prints each event of an application and its units, until the signal fires. It waits through an outage. */
export async function follow(ops: FleetOps, application: string, signal: AbortSignal) {
  for await (const { subject, text } of ops.followEvents(`${application}/`, { signal }))
    console.log(`event: ${subject}: ${text}`)
}

/** Resolves to true when this version runs, and to false when the cluster has gone back to the previous one. */
export async function deploy(ops: FleetOps, application: string, command: string) {
  try {
    const { revision } = await ops.apply(application, {
      [`${application}.service`]: `[Service]\nExecStart=${command}\n`,
    })
    console.log(`deployed ${command} as revision ${revision}`)
    return true
  } catch (error) {
    if (!(error instanceof FleetOpsError) || error.code !== 'fleet-ops/rolled-back') throw error
    console.log(`revision ${error.revision} failed: ${error.reason?.text}`)
    for (const line of error.log) console.log(`  ${line}`)
    return false
  }
}
