/** Programs read fields, never our own sentences (docs/decisions/037-facts-are-data.md). */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import glob from 'fast-glob'
import { expect, it } from 'vitest'
import { findSentenceMatches } from './sentence-matches.ts'

/** The files that may match on texts, with the number of places, so that a new place in one of them fails too. */
const exceptions: Readonly<Record<string, number>> = {
  // etcd and etcdctl tell their errors apart only by text.
  'apps/kvctl/src/failure.ts': 1,
  'apps/kvctl/src/v3/command.ts': 1,
  'apps/kvctl/src/v3/connection.ts': 1,
  'libs/etcd-api/src/errors.ts': 1,
  'libs/kv-client/src/etcd2.ts': 1,
  'libs/kv-client/src/exchange.ts': 3,
  'libs/kv-client/src/v2-response.ts': 2,
  'libs/kv-client/src/v3/classify-failure.ts': 4,
  'libs/kv-client/src/v3/watch-loop.ts': 2,
  // The original fleetd, Go's HTTP server, systemd, docker and podman.
  'libs/fleet-api/src/put-unit.ts': 1,
  'libs/fleet-api/src/route-caller.ts': 1,
  'libs/unit-manager/src/diagnose/container-errors.ts': 10,
  'libs/unit-manager/src/diagnose/diagnose.ts': 8,
  'libs/unit-manager/src/resolve-tag.ts': 3,
  'libs/unit-manager/src/unit-images.ts': 2,
  // The lines of units' logs.
  'libs/cluster-view/src/log-row.ts': 2,
  'libs/fleet-ops/src/logs/journal-formats.ts': 1,
  'libs/fleet/src/streams/log-lines.ts': 1,
  // restic 0.14, which has no exit codes for its failures, and `volume inspect`.
  'libs/systemd/src/backup/failure.ts': 13,
  'libs/systemd/src/backup/places.ts': 1,
  'libs/systemd/src/backup/restic.ts': 1,
  'libs/systemd/src/backup/restore.ts': 1,
  // Node, OpenSSL, valibot, yaml and age.
  'apps/fleetctl/src/print/messages.ts': 1,
  'apps/fleetd/src/machine-key.ts': 1,
  'libs/cli/src/io.ts': 1,
  'libs/compose/src/load/yaml-nodes.ts': 4,
  'libs/fleet-api/src/failover.ts': 1,
  'libs/fleet-api/src/wire.ts': 1,
  'libs/http/src/errors.ts': 1,
  'libs/http/src/health-probes.ts': 2,
  'libs/http/src/tls-listener.ts': 2,
  'libs/trust/src/backup.ts': 1,
  // Texts that are part of a protocol, and lines of files.
  'libs/cluster-view/src/views/unit.ts': 1,
  'libs/flannel/src/leases/acquire-lease.ts': 1,
  'libs/fleet/src/api/image-plan.ts': 1,
  'libs/kv-client/src/auto-sync.ts': 1,
  'libs/replica/src/transport/handshake.ts': 2,
  'libs/rollout/src/commit.ts': 1,
  'libs/unit-manager/src/container-cleanup.ts': 3,
  'libs/unit-manager/src/unit-ports.ts': 1,
  'tools/simulate/src/oracle/restores.ts': 1,
  // A unit file, in which the playground's programs look for a host name.
  'apps/console/src/playground/model/processes.ts': 2,
  // Typography, redaction and the user's search, which work with any wording.
  'apps/console/src/playground/model/menus.ts': 1,
  'apps/console/src/screens/logs/log-spans.tsx': 1,
  'apps/console/src/ui/event-list.tsx': 2,
  'apps/fleetctl/src/print/lint-report.ts': 1,
  'libs/cluster-view/src/text.ts': 1,
  'libs/cluster-view/src/views/events.ts': 1,
  'libs/cluster-view/src/views/question-options.ts': 2,
  'libs/daemon/src/log-line.ts': 1,
  'libs/daemon/src/printable.ts': 2,
  'libs/machine-setup/src/doctor/check-network.ts': 1,
  'libs/rollout/src/build/read-units.ts': 2,
  'libs/unit-manager/src/log-tail.ts': 4,
  // A test of wording: no hint advises deleting data that may be needed.
  'tools/simulate/src/store/machine.ts': 1,
}

it('no program matches on our own sentences', { timeout: 120_000 }, () => {
  const files = glob.sync('{libs/*,apps/*,tools/simulate}/src/**/*.{ts,tsx}', {
    cwd: projectRoot,
    ignore: ['**/*.test.*'],
  })
  expect(files).toEqual(expect.arrayContaining(Object.keys(exceptions)))
  const found = files.flatMap((path) => {
    const matches = findSentenceMatches(path, readFileSync(join(projectRoot, path), 'utf8'))
    const allowed = exceptions[path] ?? 0
    return matches.length === allowed ? [] : { path, allowed, matches }
  })
  expect(found, 'read a kind or a field instead; only a foreign text may be an exception').toEqual([])
})

const matchesIn = (source: string) => findSentenceMatches('libs/fleet/src/planted.ts', source)

it.each([
  "problem.message.includes('away')",
  "group.waitsFor?.message?.startsWith('MaxUnavailable=')",
  "problem['next'].indexOf('uncordon')",
  "(error as Error).message.toLowerCase().endsWith('403')",
  "String(error).includes('403')",
  "describeError(thrown).join().includes('403')",
  "describeWait(wait).search('slot')",
  "event.text.split(': ')",
  "event.text.includes('MaxUnavailable=')",
  "step.cause.replace(/: .*/, '')",
  "hint.replace(importedPrefix, '')",
  'problem.message.slice(name.length + 1)',
  '/slot/.test(reboot.waitsFor.message ?? "")',
  'new RegExp(word).exec(task.reason)',
  'const pattern = /has\\s+the\\s+slot/; line.match(pattern)',
  "String.prototype.includes.call(problem.message, 'away')",
  "line.includes('is away')",
  "'it is down' === line",
  "const down = 'it is down'; line !== down",
  "cause.message === 'rebalance'",
  "event.text === 'destroyed'",
  'problem.message === importedMessage',
  "const downMessage = 'it is down'; wait.message === downMessage",
  "problem.message === name + ' waits for a machine'",
  "switch (line) { case 'the brake holds': }",
  "match(line).with('the brake holds', () => 1)",
  "match(problem).with({ message: P.string.includes('away') }, () => 1)",
  'match(problem.message).with(P.string.regex(/away/), () => 1)',
  "['it is down'].includes(wait.message)",
  "new Set(['rebalance']).has(cause.message)",
  'tones[problem.message]',
  'problem.message in tones',
  "const a = problem.message; const b = a.trim(); b.includes('away')",
  "let a; a = problem.hint; a.includes('away')",
  "const { text: said } = event; said.includes('lost')",
  "events.filter(({ text }) => text.includes('lost'))",
  "const [first] = problem.reasons; first.includes('lost')",
  "problem.reasons.some((each) => each.includes('lost'))",
  "for (const each of status.notes) each.includes('lost')",
  "function has(whole, word) { return whole.includes(word) }; has(problem.message, 'away')",
  "const said = (each) => each.message; said(problem).includes('away')",
  "function said(each) { return each.message }; said(problem).includes('away')",
  "all.map((each) => { return each.message }).join().includes('away')",
  "const row = { said: problem.message }; row.said.includes('away')",
  "job.why.startsWith('Dependency')",
  "String(thrown).includes('403')",
  "describeStepCause(cause) === 'rebalance'",
  "events.some((e) => e.text === 'destroyed')",
  "problem.summary === 'failed'",
  "status.word === 'Failed'",
  "rebootText(cluster, reboot).includes('slot')",
  "stepWaitsOf(steps, [name]).some((w) => w.includes('MaxUnavailable='))",
])('finds %s', (source) => expect(matchesIn(source)).not.toEqual([]))

it.each([
  "wait.kind === 'budget'",
  "situation.reason === 'inactive'",
  "error.code.startsWith('kv/')",
  "error.message === ''",
  'before.message === after.message',
  "message.split('\\n')",
  'message.slice(0, 200)',
  '(id) => message.replaceAll(id, label)',
  "unit.text.includes('StartAfter')",
  "match(wait).with({ kind: 'brake' }, () => 'the brake holds')",
  "{ const a = problem.message }; { const a = unit.name; a.endsWith('.timer') }",
])('allows %s', (source) => expect(matchesIn(source)).toEqual([]))
