/** A separate module that is imported lazily, so that the check of TLS files and the default CRL load only with their flags. */
export { defaultCrlFileForCa, readTlsFiles } from '@cluster/http'
