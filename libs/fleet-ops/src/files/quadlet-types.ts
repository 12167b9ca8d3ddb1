/** The extensions of podman's Quadlet files. Declared here so that recognising one does not load the translator. */
export const quadletSuffix = /\.(?:container|pod|volume|network|image|build|kube|artifact)$/
