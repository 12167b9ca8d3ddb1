import { runSupervisorProgram } from '../src/program.ts'

runSupervisorProgram()
