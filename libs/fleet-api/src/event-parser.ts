/** A separate module that is imported lazily, so that programs can bundle the parser apart from the client. */
export { createParser } from 'eventsource-parser'
