import type { Topic } from '../ports/forge.ts'

/** The hidden first line of a comment, by which it is found again. */
export const markerOf = (topic: Topic): string => `<!-- slipway:${topic} -->`

/** A comment's text as stored on the forge. */
export const withMarker = (topic: Topic, markdown: string): string => `${markerOf(topic)}\n${markdown}`

/** True if a stored comment belongs to the topic. Only the marker is compared, as forges may change line endings. */
export const hasMarker = (topic: Topic, body: string): boolean => body.startsWith(markerOf(topic))
