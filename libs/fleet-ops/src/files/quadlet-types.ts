/**
 * podman's Quadlet files, known by their extensions: a command on units does not load what translates them.
 */
export const quadletTypes = ['container', 'pod', 'volume', 'network', 'image', 'build', 'kube', 'artifact']

export const quadletSuffix = new RegExp(`\\.(?:${quadletTypes.join('|')})$`)

/** Whether an argument means Quadlet files: one of them, or a folder, which ends in a slash. */
export const isQuadletArgument = (arg: string): boolean => arg.endsWith('/') || quadletSuffix.test(arg)
