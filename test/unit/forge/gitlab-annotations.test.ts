import { expect, test } from 'vitest'
import { discussionBody, lineBefore } from '../../../src/forge/gitlab/annotations.ts'

test('quotes spec text as inline code, so that GitLab cannot run `/merge` from it', () => {
  const what = 'unknown field "x`\n\n/merge\n/approve\n```\n@all"'
  const body = discussionBody('<!-- marker -->', {
    code: 'spec.field',
    what,
    remedy: 'see\n/close',
    retry: 'never',
    file: 'f',
    line: 1,
    column: 1,
  })
  const lines = body.split('\n')
  expect(lines.filter((line) => line.trimStart().startsWith('/'))).toEqual([])
  expect(lines[0]).toBe('<!-- marker -->')
  expect(body).toContain('/merge /approve')
})

test('maps an unchanged line to its old number and an added line to none', () => {
  // Two lines added at 2, one removed at 7, and the last of ten replaced.
  const diff = [
    '@@ -1,2 +1,4 @@',
    ' 1',
    '+a',
    '+b',
    ' 2',
    '@@ -7 +8,0 @@',
    '-7',
    '@@ -10 +11 @@',
    '-10',
    '\\ No newline at end of file',
    '+c',
  ].join('\n')
  const before = Array.from({ length: 12 }, (_, at) => lineBefore(diff, at + 1))
  expect(before).toEqual([1, undefined, undefined, 2, 3, 4, 5, 6, 8, 9, undefined, 11])
  expect(lineBefore('@@ -0,0 +1,2 @@\n+a\n+b\n', 2)).toBeUndefined()
})
