import * as fc from 'fast-check'

// Property tests generate the same cases on every run. Set SLIPWAY_SEED to explore others.
fc.configureGlobal({ seed: Number(process.env['SLIPWAY_SEED'] ?? 1) })
