/** Types for importing only node-forge's ASN.1 module, which loads much faster than the whole package. */
declare module 'node-forge/lib/asn1.js' {
  import type forge from 'node-forge'

  type FromDerOptions = { readonly decodeBitStrings: boolean; readonly maxDepth: number }
  const asn1: Omit<typeof forge.asn1, 'fromDer'> & {
    readonly fromDer: (bytes: string, options: FromDerOptions) => forge.asn1.Asn1
  }
  // biome-ignore lint/style/noDefaultExport: this is how ESM sees a CommonJS module
  export default asn1
}
