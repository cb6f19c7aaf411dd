package broker

import (
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
)

var probationBackoff = backoff.Policy{Min: 10 * time.Second, Max: period.Probation.Duration()}

// probation keeps leadership from returning to a disk or replica that has recovered: longer after
// each relapse, so that a fault which comes and goes does not move leaders to and fro.
type probation struct {
	relapses int
	sick     bool
	lastSick time.Time
}

// update takes the result of one check, and reports whether the probation lasts.
func (p *probation) update(sick bool) bool {
	if sick && !p.sick {
		if p.relapses++; p.forgiven() {
			p.relapses = 0
		}
	}
	if p.sick = sick; sick {
		p.lastSick = time.Now()
	}
	lasts := time.Since(p.lastSick) < probationBackoff.Delay(p.relapses)
	period.Probation.FiredOnceIf(!lasts && !p.forgiven(), p.lastSick)
	return lasts
}

func (p *probation) forgiven() bool {
	return p.lastSick.IsZero() || period.ProbationReset.FiredOnceIf(time.Since(p.lastSick) > period.ProbationReset.Duration(), p.lastSick)
}
