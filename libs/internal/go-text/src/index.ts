/**
 * Go's standard library text formats and error messages, byte for byte, for servers and tools that replace a Go
 * program.
 * @packageDocumentation
 */
export { parseGoDuration, renderGoDuration } from './duration.ts'
export { escapeGoJson, needsNoJsonEscaping } from './escape-json.ts'
export {
  type FieldReader,
  foldGoFieldName,
  type GoJson,
  goJsonToJsValue,
  parseFirstGoJson,
  parseGoJson,
  renderUnmarshalTypeError,
  stringFieldReader,
  stringSliceFieldReader,
  type UnmarshalTypeError,
  unmarshalGoStruct,
} from './parse-json.ts'
export { cleanGoPath, renderGoRedirect } from './path.ts'
export { goQuote, goQuoteBytes, goQuoteRune } from './quote.ts'
export { isJsonObject, renderGoJson } from './render-json.ts'
export { parseGoBoolean, parseGoInteger } from './scalars.ts'
export { renderGoLogTime, renderGoTime } from './time.ts'
