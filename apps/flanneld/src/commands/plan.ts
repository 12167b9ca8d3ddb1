/** `flanneld plan`: shows the kernel changes that the daemon would make. */

import { type Command, defineCommand, outputFlag, printJson } from '@cluster/cli'
import * as v from 'valibot'
import type { FlanneldCommandContext } from '../command.ts'
import { interfaceAndFirewallFlags } from '../flag-table.ts'
import { queryDaemonOrStore } from '../without-daemon.ts'

const shape = v.object({ networks: v.array(v.object({ lines: v.array(v.string()), notes: v.array(v.string()) })) })

export const planCommand: Command<FlanneldCommandContext> = defineCommand({
  usage: '[--output FORM]',
  description:
    'Prints the commands that would make the kernel match the leases, or nothing if it does. If no flanneld runs,\n' +
    'shows what its start would change, and which subnet it would ask for.',
  examples: [
    { line: 'flanneld plan', about: 'What has somebody changed by hand?' },
    { line: 'flanneld plan --iface eth1 --ip-masq', about: 'What will the first start do here?' },
  ],
  flags: { output: outputFlag, ...interfaceAndFirewallFlags },
  argsMax: 0,
  run: async (context, invocation) => {
    const { io, signal } = context
    const answer = await queryDaemonOrStore(context, invocation, { path: '/v1/plan', shape }, async (networks) => {
      const { planDaemonStart } = await import('@cluster/flannel')
      return { networks: await Promise.all(networks.map((network) => planDaemonStart(network, signal))) }
    })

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
