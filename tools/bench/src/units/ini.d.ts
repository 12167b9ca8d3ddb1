/** Types for the used parts of npm's `ini`, which has none of its own. */
declare module 'ini' {
  export function parse(text: string): Record<string, unknown>
  export function stringify(value: Record<string, unknown>): string
}
