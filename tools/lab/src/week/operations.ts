/** Performs an operation of the schedule as an operator would. */
import { setTimeout as delay } from 'node:timers/promises'
import type { GuideLab } from '../../e2e-install/guide.ts'
import { LabError } from '../errors.ts'
import { waitForUnitMachine } from '../unit-on-machine.ts'
import { type Machine, machines, type Operation, type Target } from './schedule.ts'
import { block, changeWebLogin, dataMachines, hostName, operate } from './stack.ts'

/** The machine that a target stands for now. */
export async function findMachine(cluster: GuideLab, target: Target): Promise<Machine> {
  if (target !== 'leader' && target !== 'database') return target
  const command = target === 'leader' ? 'engine' : 'list-units db.service --no-legend --fields host'
  const answer = await operate(cluster, `fleetctl ${command}`)
  const machine = machines.find((each) => answer.includes(hostName(each)))
  if (machine === undefined) throw new LabError('lab/unknown-machine', `no machine has the ${target}: ${answer}`)
  return machine
}

/** Only requests and scheduled work go on. That is long enough for a daemon to release its garbage (decision 049). */
const nightMs = 60_000

/** For this long after a power cut, `status` may still show the machine's previous states. */
const agentTtlMs = 5000

const update = 'date +%s > store/site/index.html; fleetctl apply --yes store/'

/**
 * Resolves when the operation's commands have succeeded.
 *
 * @param machine that of the operation's target; without one, that of the database
 * @param onPowerCut called at the instant of a power cut
 */
export async function perform(
  cluster: GuideLab,
  operation: Operation,
  machine: Machine,
  onPowerCut: () => void,
): Promise<unknown> {
  const type = (script: string) => operate(cluster, script)
  switch (operation.kind) {
    case 'update':
      return type(update)
    case 'bad-update':
      return type(`rm store/site/index.html; date +%s > store/site/index.htm
        if fleetctl apply --yes store/; then echo 'the bad version was accepted' >&2; exit 1; fi
        rm store/site/index.htm; ${update}`)
    case 'change-web-login':
      return type(changeWebLogin)
    case 'change-database-password':
      // The new password is left over if psql has failed, as during the pause of a scheduled backup.
      return type(block('db:password'))
    case 'back-up':
      return type(`${block('db:backup')}\nfleetctl backup --nightly`)
    case 'move-web':
      return type('fleetctl move --yes web@1; fleetctl rebalance --yes')
    case 'move-database': {
      const other = dataMachines.find((each) => each !== machine) ?? machine
      await type(block('db:move').replace('node3', hostName(other)))
      return waitForUnitMachine(cluster.lab, 'db.service', { not: machine })
    }
    case 'renew-certificates':
      return type('fleetctl cluster renew')
    case 'rotate-ca':
      return type('fleetctl cluster rotate-ca --yes')
    case 'drain':
      return type(block('db:drain').replaceAll('node3', hostName(machine)))
    case 'reboot':
      // On the machine itself, the command would end before the reboot.
      return cluster.sh(machine === 'm1' ? 'm2' : 'm1', `MACHINE=${hostName(machine)}\n${block('deploy:reboot')}`)
    case 'power-cut':
      onPowerCut()
      await cluster.lab.kill(machine)
      await delay(operation.offSeconds * 1000)
      await cluster.lab.boot(machine)
      return delay(agentTtlMs)
    case 'night':
      return delay(nightMs)
    default:
      return operation satisfies never
  }
}
