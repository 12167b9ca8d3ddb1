/** The entry point of the supervisor for `unit_manager = process`. It is a separate process that outlives fleetd. */
import { runSupervisorProgram } from '@cluster/supervisor'

runSupervisorProgram()
