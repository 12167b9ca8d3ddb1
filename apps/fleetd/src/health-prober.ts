/** Connects each kind of health check to the adapter that runs it. */
import { probeHttpServer, probeTcpServer } from '@cluster/http'
import type { HealthProber, ProbingUnitManager } from '@cluster/unit-manager'

/** `http` and `tcp` run in this process; `exec` runs in the unit manager. */
export const createHealthProber =
  (units: Pick<ProbingUnitManager, 'probeExec'>): HealthProber =>
  (probe, signal) => {
    if (probe.kind === 'exec') return units.probeExec(probe, signal)
    return probe.kind === 'http' ? probeHttpServer(probe, signal) : probeTcpServer(probe, signal)
  }
