/** The configuration file that comes with the package: every option of fleetd, explained and commented out. */
import { type Flag, flagName } from '@cluster/cli'

export const renderFleetConf = (options: Readonly<Record<string, Flag>>): string =>
  [
    '# Configuration of fleetd. A line that begins with # shows the default.',
    '# "fleetctl cluster init" and "fleetctl cluster join" add the settings that make this machine part of a cluster.',
    '# After a change: systemctl restart fleetd. Units keep running.',
    ...Object.entries(options)
      .filter(([, { hidden }]) => !hidden)
      .map(
        ([name, { help, defaultText }]) =>
          `\n# ${help}\n#${flagName(name).replaceAll('-', '_')} = ${quoted(defaultText)}`,
      ),
    '',
  ].join('\n')

const quoted = (value: string): string => (/^(true|false|[\d.]+)$/.test(value) ? value : `"${value}"`)
