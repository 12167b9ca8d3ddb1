/** A separate module that is imported lazily, so that the check of TLS files and the default CRL load only with their flags. */
export { readTlsFiles } from '@cluster/http'
export { defaultCrlFileForCa } from '@cluster/http/internal'
