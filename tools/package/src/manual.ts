/** The manual pages and completion scripts of all programs, by their place in the package. */

import { cactl } from '@cluster/cactl/command-line'
import { type CommandLine, completionShells, flagEnvVariableName, renderCompletion } from '@cluster/cli'
import { flagHelpRows as cloudinitFlags, programSummary as cloudinitSummary } from '@cluster/cloudinit/flags'
import { commandLine as flanneld } from '@cluster/flanneld/command-line'
import { flagGroups as flanneldFlags } from '@cluster/flanneld/flags'
import { fleetctl } from '@cluster/fleetctl/command-line'
import { configDeclaration as fleetd } from '@cluster/fleetd/config'
import { kvctlCommandLine } from '@cluster/kvctl/command-line'
import { v3CommandLine } from '@cluster/kvctl/v3-command-line'
import { flagGroups as kvdFlags } from '@cluster/kvd/flags'
import { commandLinePage, type ManPage, settingsBlock } from './man-page.ts'

export type { ManBlock, ManPage } from './man-page.ts'

const variableWith = (prefix: string) => (flag: string) => ({ variable: flagEnvVariableName(prefix, flag) })

const fleetdPage: ManPage = {
  name: 'fleetd',
  section: 8,
  summary: fleetd.summary,
  synopsis: ['fleetd [--config FILE] [FLAGS]'],
  sections: [
    [
      'description',
      [
        {
          kind: 'paragraph',
          text: `Each option is a flag, a variable, or a line in ${fleetd.defaultFile}; the first of these wins.`,
        },
      ],
    ],
    [
      'options',
      [
        settingsBlock(fleetd.options, (flag) => ({
          ...variableWith(fleetd.environmentPrefix)(flag),
          key: flag.replaceAll('-', '_'),
        })),
      ],
    ],
  ],
}

const kvdPage: ManPage = {
  name: 'kvd',
  section: 8,
  summary: 'A durable store with the etcd v2 and v3 APIs.',
  synopsis: ['kvd [FLAGS]'],
  sections: Object.entries(kvdFlags).map(([title, group]) => [
    `${title} flags`,
    [settingsBlock(group, variableWith('ETCD_'))],
  ]),
}

const cloudinitPage: ManPage = {
  name: 'cloudinit',
  section: 8,
  summary: cloudinitSummary,
  synopsis: ['cloudinit [--dry-run | --validate] SOURCE...'],
  sections: [['options', [{ kind: 'flags', rows: cloudinitFlags }]]],
}

const commandsOfFlanneld = await commandLinePage(flanneld)

const flanneldPage: ManPage = {
  ...commandsOfFlanneld,
  section: 8,
  synopsis: ['flanneld [FLAGS]', 'flanneld COMMAND [ARGUMENTS]'],
  sections: [
    ...Object.entries(flanneldFlags).map(
      ([title, group]) => [title, [settingsBlock(group, variableWith('FLANNELD_'))]] as const,
    ),
    ...commandsOfFlanneld.sections.filter(([title]) => title !== 'global flags'),
  ],
}

const kvctlV2 = await commandLinePage(kvctlCommandLine, 'ETCDCTL_')
const kvctlV3 = await commandLinePage(v3CommandLine)

/** `kvctl v3` has commands and global flags of its own, which follow those of v2. */
const kvctlPage: ManPage = {
  ...kvctlV2,
  synopsis: [...kvctlV2.synopsis, ...kvctlV3.synopsis],
  sections: [
    ...kvctlV2.sections,
    ...kvctlV3.sections.map(
      ([title, blocks]) =>
        [
          `${title} of v3`,
          blocks.map((block) => (block.kind === 'command' ? { ...block, name: `v3 ${block.name}` } : block)),
        ] as const,
    ),
  ],
}

export const manPages: readonly ManPage[] = [
  await commandLinePage(fleetctl),
  kvctlPage,
  await commandLinePage(cactl),
  fleetdPage,
  kvdPage,
  flanneldPage,
  cloudinitPage,
]

/** Where each shell looks for the scripts of packages. */
const completionPaths = {
  bash: (program: string) => `usr/share/bash-completion/completions/${program}`,
  zsh: (program: string) => `usr/share/zsh/vendor-completions/_${program}`,
  fish: (program: string) => `usr/share/fish/vendor_completions.d/${program}.fish`,
}

const completionsOf = <Context>(
  line: CommandLine<Context>,
): Promise<readonly (readonly [path: string, script: string])[]> =>
  Promise.all(
    completionShells.map(
      async (shell) => [completionPaths[shell](line.program), await renderCompletion(line, shell)] as const,
    ),
  )

/** Scripts by the path at which their shell finds them. */
export const completions = [
  ...(await completionsOf(fleetctl)),
  ...(await completionsOf(kvctlCommandLine)),
  ...(await completionsOf(cactl)),
  ...(await completionsOf(flanneld)),
]
