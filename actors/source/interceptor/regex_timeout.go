package interceptor

import (
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/reject"
	"github.com/sluicehq/sluice/persistence/record"
)

// timedOut rejects an event on which a pattern ran into its time limit. If it passed, it would
// be unmasked, unfiltered or without the headers that route it.
func timedOut(policy reject.Policy, batch *record.Slab, i int) (keep bool) {
	return policy.Apply(batch, i, "regex_timeout", func() string {
		return errMatchTimeout.Error() + "; a pattern without look-around, back references and possessive quantifiers has no limit"
	})
}
