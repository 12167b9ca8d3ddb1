/** The extensions of podman's Quadlet files. Declared here so that recognising one does not load the translator. */
export const quadletTypes = ['container', 'pod', 'volume', 'network', 'image', 'build', 'kube', 'artifact']

export const quadletSuffix = new RegExp(`\\.(?:${quadletTypes.join('|')})$`)

/** Whether an argument names a Quadlet file, or a folder (with a trailing slash) that may hold some. */
export const isQuadletArgument = (arg: string): boolean => arg.endsWith('/') || quadletSuffix.test(arg)
