/**
 * Runs a program on a cluster machine: directly on the local one, otherwise through the system's ssh. Source:
 * docs/rules/fleet.md §10.4.
 */
import type { Invocation } from '@cluster/cli'
import type { FleetMachine } from '@cluster/fleet-api'
import { machineLabel, machinesById, shortMachineId } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import type { sshPortFlag } from '../flags.ts'
import { knownHostsFile, shellQuoted, sshCommandLine } from './ssh.ts'

export type Command = readonly [string, ...string[]]

/** The exit code of ssh when the connection fails. */
export const sshFailedExitCode = 255

/** Runs the command on the machine and returns its exit code. Prints an error if the machine is unreachable. */
export async function runOnMachine(
  context: FleetContext,
  machineId: string,
  command: Command,
  invocation: Invocation<{ sshPort: typeof sshPortFlag }>,
): Promise<number> {
  if ((await context.host.machineId()) === machineId) return await runLocally(context, command)
  const machine = (await context.fleet.listMachines(context.signal)).find(({ id }) => id === machineId)
  if (machine === undefined) {
    context.io.stderr.write(
      `Error getting machine IP: machine ${shortMachineId(machineId)} is not among the machines that are up\n` +
        'See "fleetctl list-machines"; a unit of a lost machine moves when that machine is declared dead.\n',
    )
    return 1
  }
  if (!isReachable(context, machine)) return 1
  const mayAsk = await context.host.hasTerminal()
  if (mayAsk) await context.host.makeFolderFor(knownHostsFile(context))
  const call = sshCommandLine(context, machine.primaryIp, { port: invocation.flags.sshPort, mayAsk })
  return await runSsh(context, [...call, command.map(shellQuoted).join(' ')], machine)
}

/** Whether the machine's address is usable for ssh. If not, prints the reason. */
export function isReachable({ io }: FleetContext, machine: FleetMachine): boolean {
  const cell = machineLabel(machine.id, machinesById([machine]))
  // Prevent shell injection: a machine can publish any text as its address, and ssh inserts it into `ProxyCommand`.
  if (!/^[\w.:%-]+$/.test(machine.primaryIp)) {
    io.stderr.write(
      `Error getting machine IP: machine ${cell} publishes no address\nSet public_ip in its fleet.conf.\n`,
    )
    return false
  }
  if (!machine.primaryIp.startsWith('127.')) return true
  io.stderr.write(
    `Unable to reach machine ${cell}: only its own computer can reach that address\n` +
      'Run this there; where its fleetd runs units as processes, name its process_dir with --process-dir.\n',
  )
  return false
}

/** Runs a command on this computer. */
export async function runLocally({ io, runProgram, signal }: FleetContext, command: Command): Promise<number> {
  const exitCode = await runProgram(command, signal)
  if (exitCode !== undefined) return exitCode
  io.stderr.write(`There is no ${command[0]} on this computer. Is it a systemd machine?\n`)
  return 1
}

/** Runs an ssh command line, and prints a hint if the connection fails. */
export async function runSsh(
  { io, runProgram, signal, settings }: FleetContext,
  call: Command,
  machine: FleetMachine,
): Promise<number> {
  const exitCode = await runProgram(call, signal)
  const target = `${settings.sshUsername}@${machine.primaryIp}`
  if (exitCode === undefined) {
    io.stderr.write('Unable to SSH to remote host: there is no ssh on this computer\nInstall openssh-client.\n')
    return sshFailedExitCode
  }
  if (exitCode === sshFailedExitCode) {
    io.stderr.write(
      `Unable to SSH to remote host: ssh to ${target} failed, or the command there was killed\n` +
        `Check that "ssh ${target}" works without a prompt, or run this on that machine.\n`,
    )
  }
  return exitCode
}
