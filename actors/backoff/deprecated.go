// Package backoff keeps released names working; the code is in internal/backoff.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package backoff

import "github.com/sluicehq/sluice/internal/backoff"

type Policy = backoff.Policy
