/** `fleetctl image`: puts a local container image into the directory of an application. Not in the original. */

import { type CommandGroup, choiceFlag, defineCommand, exitCodes, printJson } from '@cluster/cli'
import { formatBytes, pluralize } from '@cluster/fleet-ops/internal'
import { saveImage } from '@cluster/fleet-ops/internal/node'
import { isClusterError } from '@cluster/prelude'
import type { CommandContext } from '../context.ts'
import { textOrJsonFlag } from '../flags.ts'
import { printDone, printUsage, refusal } from '../print/messages.ts'

const saveFlags = {
  engine: choiceFlag({
    choices: ['any', 'podman', 'docker'],
    default: 'any',
    placeholder: 'NAME',
    help: 'Where to look for the image',
  }),
  output: textOrJsonFlag,
}

const save = defineCommand<CommandContext, typeof saveFlags>({
  usage: '[--engine podman|docker] IMAGE DIRECTORY',
  description:
    'Writes an image of podman or docker on this computer as an OCI directory, or replaces the image in it.\n' +
    // biome-ignore lint/suspicious/noTemplateCurlyInString: a variable of unit files
    'A unit runs it as oci:${FLEET_FILES}/image, and "apply" uploads the layers that the cluster lacks.',
  examples: [{ line: 'fleetctl image save shop:latest shop/image', about: 'Then: fleetctl apply shop/' }],
  flags: saveFlags,
  run: async (context, { args: [image, directory, ...rest], flags }) => {
    if (!image || !directory || rest.length > 0)
      return printUsage(context, 'Name an image and a directory', 'image save shop:latest shop/image')
    const engines = flags.engine === 'any' ? ['podman', 'docker'] : [flags.engine]
    const saved = await saveImage({ image, directory, engines, env: context.io.env, signal: context.signal }).catch(
      (error: unknown) => {
        throw isClusterError(error, 'fleet-ops/refused')
          ? refusal(error.message, ...(error.hint ? [error.hint] : []))
          : error
      },
    )
    if (flags.output === 'json') {
      printJson(context.io, saved)
      return exitCodes.done
    }
    const { engine, platform, layers, sizeBytes, newLayers, newBytes } = saved
    const sizes = `${pluralize(layers, 'layer')}, ${formatBytes(sizeBytes)}; ${newLayers} new, ${formatBytes(newBytes)}`
    return printDone(context, `Saved ${image} (${engine}, ${platform}) to ${directory}: ${sizes}`)
  },
})

export const command: CommandGroup<CommandContext> = {
  examples: [{ line: 'fleetctl image save shop:latest shop/image', about: 'Deploy an image without a registry' }],
  subcommands: [{ name: 'save', summary: 'Write a local image into the directory of an application', ...save }],
}
