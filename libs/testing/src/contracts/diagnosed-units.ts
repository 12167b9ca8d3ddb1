/** Units that cannot start on an ordinary machine, with the diagnosis that is expected for each. */
import type { UnitFailureKind } from '@cluster/unit-file/internal'

/** A unit that fails to start, with the diagnosis that is expected for it. */
export type FailingUnitFixture = {
  readonly name: string
  readonly text: string
  readonly kind: UnitFailureKind
  /** Text that the blamed line of the unit file contains; absent if the diagnosis names no line. */
  readonly line?: string | undefined
}

const service = (name: string, lines: string, kind: UnitFailureKind, line?: string): FailingUnitFixture => ({
  name: `contract-why-${name}.service`,
  text: `[Service]\n${lines}\n`,
  kind,
  line,
})

const sleeps = 'ExecStart=/bin/sleep infinity'

/** Units that fail in different ways, for testing `diagnose` against a manager that runs real processes. */
export const failingUnitFixtures: readonly FailingUnitFixture[] = [
  {
    name: 'contract-why-address.socket',
    text: '[Socket]\nListenStream=/dev/null/socket\nService=contract-why-quick.service\n',
    kind: 'resources',
    line: 'ListenStream=',
  },
  service('program', 'ExecStart=/nonexistent/web', 'missing-program', 'ExecStart=/nonexistent/web'),
  service('directory', `WorkingDirectory=/nonexistent\n${sleeps}`, 'missing-directory', 'WorkingDirectory='),
  service('user', `User=nobody-here\n${sleeps}`, 'missing-user', 'User=nobody-here'),
  service('group', `Group=nobody-here\n${sleeps}`, 'missing-user', 'Group=nobody-here'),
  service('output', `StandardOutput=file:/nonexistent/out\n${sleeps}`, 'setup', 'StandardOutput='),
  service('paths', `ReadWritePaths=/nonexistent\n${sleeps}`, 'setup', 'ReadWritePaths='),
  service('credential', `LoadCredential=key:/nonexistent/key\n${sleeps}`, 'missing-file', 'LoadCredential='),
  service('environment', `EnvironmentFile=/nonexistent/env\n${sleeps}`, 'missing-file', 'EnvironmentFile='),
  // journald attributes a line by looking up the writing process, so the process must stay alive for a moment.
  service('status', "ExecStart=/bin/sh -c 'echo no licence; sleep 1; exit 7'", 'exited', 'exit 7'),
  service('signal', "ExecStart=/bin/sh -c 'kill -SEGV $$$$'", 'killed', 'ExecStart='),
  service('before', `ExecStartPre=/bin/true\nExecStartPre=/bin/false\n${sleeps}`, 'exited', 'ExecStartPre=/bin/false'),
  service('second', 'Type=oneshot\nExecStart=/bin/true\nExecStart=/bin/false', 'exited', 'ExecStart=/bin/false'),
  service('condition', `ExecCondition=/bin/false\n${sleeps}`, 'condition', 'ExecCondition='),
  service('silent', `Type=notify\nTimeoutStartSec=1\n${sleeps}`, 'start-timeout', 'Type=notify'),
  service('hasty', 'Type=notify\nExecStart=/bin/true', 'never-ready', 'Type=notify'),
  service('foreground', `Type=forking\nTimeoutStartSec=1\n${sleeps}`, 'start-timeout', 'Type=forking'),
  service('again', 'Restart=always\nRestartSec=1ms\nExecStart=/bin/false', 'given-up', 'ExecStart=/bin/false'),
  service('quick', 'ExecStart=/bin/true', 'ended', 'ExecStart=/bin/true'),
  {
    name: 'contract-why-trigger.timer',
    text: '[Timer]\nOnActiveSec=1d\n',
    kind: 'missing-trigger',
  },
  {
    name: 'contract-why-needs.service',
    text: `[Unit]\nRequires=contract-why-second.service\nAfter=contract-why-second.service\n[Service]\n${sleeps}\n`,
    kind: 'dependency',
    line: 'Requires=contract-why-second.service',
  },
  {
    name: 'contract-why-where.mount',
    text: '[Mount]\nWhat=tmpfs\nWhere=/srv/elsewhere\nType=tmpfs\n',
    kind: 'bad-setting',
    line: 'Where=/srv/elsewhere',
  },
]
