import { unitFromData } from '@cluster/scheduler'
import { expect, it } from 'vitest'
import { hasRunToCompletion } from './ended-runs.ts'

const ended = { machine: 'm1', bootId: 'first', hash: '' }
const job = { ...unitFromData('job.service'), text: '', options: [], ended }

it.each([
  ['in the same boot', { machine: 'm1', bootId: 'first' }, false],
  ['after a reboot', { machine: 'm1', bootId: 'second' }, true],
  ['on another machine', { machine: 'm2', bootId: 'second' }, false],
  ['on a successor with the same machine ID', { machine: 'm1', bootId: 'second', hostId: 'new' }, false],
])('a finished job runs again only after a reboot of its own host: %s', (_, here, runsAgain) =>
  expect(!hasRunToCompletion(job, here)).toBe(runsAgain),
)
