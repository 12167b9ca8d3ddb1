/** Returns a function that formats a time in the reader's zone. Its locale data, some 30 ms, loads at the first call. */
export function timeFormat(options: Intl.DateTimeFormatOptions): (atMs: number) => string {
  let format: Intl.DateTimeFormat | undefined
  return (atMs) => {
    format ??= new Intl.DateTimeFormat('en-GB', options)
    return format.format(atMs)
  }
}
