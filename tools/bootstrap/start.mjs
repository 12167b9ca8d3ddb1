/** `npm start`: from a fresh clone to three machines that run the example units. */
import { asksForEtcd, build, ensurePackages, handOver, prepareLab, Refusal, runMain } from './prepare.mjs'

const usage = `npm start                     run a cluster of three machines on this computer, show what it does, and keep it
                              running with its console until Ctrl-C; needs only Linux and Node, no root, no systemd
npm start -- --exit           the same, then lose a machine, bring it back, and exit
npm start -- --lab [--exit]   the same on three real systemd machines; needs Debian and root
npm start -- --lab --etcd     the same with Debian's etcd as the store
`

const known = ['--exit', '--lab', '--etcd']

await runMain(async () => {
  const args = process.argv.slice(2)
  if (args.includes('--help') || args.includes('-h')) {
    process.stdout.write(usage)
    return 0
  }
  const unknown = args.find((arg) => !known.includes(arg))
  if (unknown !== undefined) {
    process.stderr.write(`unknown flag "${unknown}"\n${usage}`)
    return 2
  }
  if (args.includes('--lab')) return startLab(args.filter((arg) => arg !== '--lab'))
  if (args.includes('--etcd')) {
    process.stderr.write(`"--etcd" works only with --lab\n${usage}`)
    return 2
  }
  if (process.platform !== 'linux') {
    throw new Refusal(
      `npm start needs Linux, because it runs units as processes; this is ${process.platform}\n` +
        'use a container: docker run -it -v "$PWD":/cluster -w /cluster node:20 npm start',
    )
  }
  await ensurePackages()
  // The program of the README imports the scheduler.
  await build(['@cluster/fleetd', '@cluster/fleetctl', '@cluster/lab', '@cluster/scheduler'])
  return handOver('tools/lab/dist/local-demo.js', args)
})

async function startLab(args) {
  await prepareLab({ withEtcd: asksForEtcd(args) })
  return handOver('tools/lab/dist/demo.js', args)
}
