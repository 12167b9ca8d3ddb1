/** `flanneld plan`: shows the kernel changes that the daemon would make. */
import { type Command, defineCommand, outputFlag, printJson } from '@cluster/cli'
import type { Plan } from '@cluster/flannel'
import type { Context } from '../command.ts'
import { FlanneldError } from '../errors.ts'
import { machineFlags } from '../flag-table.ts'
import { askOrRead } from '../without-daemon.ts'

type PlanAnswer = { readonly networks: readonly Plan[] }

export const plan: Command<Context> = defineCommand({
  usage: '[--output FORM]',
  description:
    'Prints the commands that would make the kernel match the leases, or nothing if it does. If no flanneld runs,\n' +
    'shows what its start would change, and which subnet it would ask for.',
  examples: [
    { line: 'flanneld plan', about: 'What has somebody changed by hand?' },
    { line: 'flanneld plan --iface eth1 --ip-masq', about: 'What will the first start do here?' },
  ],
  flags: { output: outputFlag, ...machineFlags },
  argsMax: 0,
  run: async (context, invocation) => {
    const { io, signal } = context
    const answer = await askOrRead(context, invocation, '/v1/plan', async (networks) => {
      const { planStart } = await import('@cluster/flannel')
      return { networks: await Promise.all(networks.map((network) => planStart(network, signal))) }
    })
    if (!isPlanAnswer(answer)) {
      throw new FlanneldError('flanneld/bad-answer', 'flanneld gave an unexpected answer', {
        hint: 'check that the daemon and this command have the same version',
      })
    }
    if (invocation.flags.output === 'json') {
      printJson(io, answer)
      return 0
    }
    const [lines, notes] = [answer.networks.flatMap((one) => one.lines), answer.networks.flatMap((one) => one.notes)]
    for (const line of lines) io.stdout.write(`${line}\n`)
    for (const note of notes) io.stderr.write(`${note}\n`)
    if (lines.length === 0) io.stderr.write('nothing would change\n')
    return 0
  },
})

const isPlanAnswer = (value: unknown): value is PlanAnswer =>
  typeof value === 'object' &&
  value !== null &&
  'networks' in value &&
  Array.isArray(value.networks) &&
  value.networks.every((one: unknown) => typeof one === 'object' && one !== null && 'lines' in one && 'notes' in one)
