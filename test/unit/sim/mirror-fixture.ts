import { expect } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { content } from '../../../sim/mirror/content.ts'

export interface KubeObject {
  readonly apiVersion: string
  readonly kind: string
  readonly metadata: { readonly name: string; readonly namespace?: string }
  // oxlint-disable-next-line no-explicit-any
  readonly spec?: any
}

export const documents = (text: string): readonly KubeObject[] =>
  parseAllDocuments(text).map((document) => {
    expect(document.errors).toEqual([])
    return document.toJS() as KubeObject
  })
export const noInput = () => Promise.resolve('')
export const file = (path: string) => Buffer.from(content().get(path) ?? '').toString()
