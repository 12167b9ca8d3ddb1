// biome-ignore-all lint/suspicious/noTemplateCurlyInString: shell scripts
/**
 * Container images that travel as an OCI directory among a unit's files. On a machine, such an image has the name
 * `localhost/DIRECTORY`. podman 4.3 chooses that name itself; podman 5 and docker give none. The name holds the hash of the
 * file set, so it always means the same image, and is removed with that set.
 */
import { fileSetsDirectory } from './settings.ts'

/** Whether a client can run `oci:DIRECTORY`. Another one loads the image from a `manifest.json` in that directory. */
export const readsOciDirectories = (client: string): boolean => client.endsWith('podman')

/** The name of a shipped image on a machine. */
export const shippedImageName = (directory: string): string => `localhost${directory}`

const shippedImage = new RegExp(`^(?:oci:|localhost)(${fileSetsDirectory}/[0-9a-f]{64}/.*)$`)

/** The directory of an image as a `run` command names it; `undefined` if it is not in a file set. */
export const shippedImageDirectory = (image: string): string | undefined => shippedImage.exec(image)?.[1]

/** The `$0` of the load script, by which a unit's line is recognized. */
export const imageLoaderName = 'fleet-image'

/** The argv that loads and names a shipped image, unless the engine has it. Its script has no single quote and no `%`. */
export function imageLoadCommand(client: string, directory: string): readonly string[] {
  const load = readsOciDirectories(client) ? '"$1" pull -q "oci:$2"' : 'tar -cC "$2" manifest.json blobs | "$1" load -q'
  const name = `"${shippedImageName('$2')}"`
  // The ID is the last word of both outputs.
  const script = `"$1" image inspect ${name} >/dev/null 2>&1 && exit; id=$(${load}) && "$1" tag "\${id##* }" ${name}`
  return ['/bin/sh', '-c', script, imageLoaderName, client, directory]
}

/**
 * The argv that removes the names of a file set's images. An engine deletes an image with its last name, and refuses that
 * while a container has it. No engine is called for a set without images.
 */
export function imageRemovalCommand(fileSet: string): readonly string[] {
  const remove = `for client in podman docker nerdctl; do "$client" rmi "${shippedImageName('${file%/*}')}"; done`
  const script = `find "$1" -type f -name oci-layout | while read -r file; do ${remove} </dev/null; done; exit 0`
  return ['/bin/sh', '-c', script, imageLoaderName, `${fileSetsDirectory}/${fileSet}`]
}
