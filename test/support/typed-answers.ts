import { stripVTControlCharacters } from 'node:util'
import { onTestFinished, vi } from 'vitest'

/** Keys that replace the text in a prompt. */
export const retype = (text: string): string => `\u0015${text}\r`

/**
 * Answers the prompts of a command that runs in this process. Any other question than the next expected one gets Ctrl-C.
 * @param script - Part of each question, and the keys to press.
 */
export function typedAnswers(script: readonly (readonly [question: string, keys: string])[]) {
  const unasked = [...script]
  let screen = ''
  let isOpen = false
  const write = vi.spyOn(process.stdout, 'write').mockImplementation((chunk) => {
    const text = stripVTControlCharacters(String(chunk))
    screen += text
    // A prompt shows the cursor again when it ends.
    if (String(chunk).includes('\u001B[?25h')) isOpen = false
    if (isOpen || !/^(?:◆|\*) .*\n(?:.*\n)*(?:└|—)/m.test(text)) return true
    isOpen = true
    const keys = text.includes(unasked[0]?.[0] ?? '\0') ? unasked.shift()![1] : '\u0003'
    setImmediate(() => {
      for (const key of keys.split(/(?<=[^\p{Cc}[])|(?<=\p{Cc})(?!\[)/u)) process.stdin.emit('data', Buffer.from(key))
    })
    return true
  })
  onTestFinished(() => write.mockRestore())
  return { unasked, screen: () => screen }
}
