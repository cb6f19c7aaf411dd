package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// probeMax is how long a server may take to answer a probe while no other answers.
	probeMax = 5 * time.Second
	// A probe has headStartMax to itself before the next server is probed too. A long list
	// gets less, so that all are probed within headStartsMax.
	headStartMax  = time.Second
	headStartsMax = 2 * time.Second
	// lastChanceMax is how long the silent servers are waited for if another answers but is not fit.
	lastChanceMax = 2 * time.Second
	// choiceLasts is how long reads go to a server without another probe.
	choiceLasts = time.Second
)

// serverList chooses the server that a request goes to. A probe comes first, since a frozen
// process accepts a change without a sign, and a node that is cut off answers with stale state.
//
// Invariant: all servers that it has chosen are of one cluster, as far as they tell.
type serverList struct {
	members []*member
	warn    func(line string)
	current atomic.Pointer[member] // nil before the first choice

	choosing task.Semaphore // guards the rest, and member.skipped
	last     choice
	chosenAt time.Time
	cluster  string // of the first choice
	epoch    int64  // the highest that a chosen server has shown
}

// member is one entry of a list.
type member struct {
	*Client
	denied  atomic.Bool // the caller may not see the cluster, and each try would be audited
	skipped bool        // the user has been told, and it has not served since
}

// fitness orders the results of probes, the worst first.
type fitness int

const (
	down     fitness = iota
	starting         // answers about itself only
	degraded         // answers, but its view may be stale, and it may be unable to change anything
	fit
)

// probed is what a probe has found out about a server.
type probed struct {
	*member
	fitness fitness
	cause   string // why it is not fit
	cluster string // "" if unknown
	epoch   int64
	refused error // a refused login, which no other server is asked to repeat
}

// choice is the best server of a round of probes.
type choice struct {
	probed
	// unfit names each server with its cause, if none is fit.
	unfit error
}

// choose returns the server for the next request. It stays with the current one while that is
// fit. If none is, it returns one that answers: an operator needs to see a cluster without a
// quorum. failed, which may be nil, has just left a request unanswered, and is probed last.
func (l *serverList) choose(ctx context.Context, maxAge time.Duration, failed *probed) (choice, error) {
	if err := l.choosing.Acquire(ctx); err != nil {
		return choice{}, err
	}
	defer l.choosing.Release()
	if failed == nil && time.Since(l.chosenAt) < maxAge {
		return l.last, nil
	}
	l.chosenAt = time.Time{}
	first := max(0, slices.Index(l.members, l.current.Load()))
	if failed != nil {
		first = slices.Index(l.members, failed.member) + 1
	}
	results, err := l.probeInTurn(ctx, slices.Concat(l.members[first:], l.members[:first]))
	if err != nil {
		return choice{}, err
	}
	best := choice{probed: slices.MaxFunc(results, func(a, b probed) int { return cmp.Compare(a.fitness, b.fitness) })}
	if best.fitness < fit {
		best.unfit = l.noneServes(results)
	}
	if best.fitness == down {
		return choice{}, best.unfit
	}
	results = results[:slices.Index(results, best.probed)]
	if failed != nil && failed.member != best.member {
		results = slices.Insert(results, 0, *failed)
	}
	l.adopt(best, results)
	return best, best.refused
}

// adopt makes best the current server, and warns once of each skipped one.
func (l *serverList) adopt(best choice, skipped []probed) {
	for _, r := range skipped {
		if !r.skipped {
			r.skipped = true
			l.warn(fmt.Sprintf("skipping %s (%s); asking %s", r.server, r.cause, best.server))
		}
	}
	best.skipped = false
	l.current.Store(best.member)
	l.cluster, l.epoch = cmp.Or(l.cluster, best.cluster), max(l.epoch, best.epoch)
	if best.refused == nil {
		l.last, l.chosenAt = best, time.Now()
	}
}

// probeInTurn probes servers until one is fit, and returns a result for each that it has begun.
// It begins the next when a probe has failed, or the last has had its head start.
func (l *serverList) probeInTurn(ctx context.Context, order []*member) (results []probed, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	headStart := min(headStartMax, headStartsMax/time.Duration(len(order)-1))
	answers := make(chan probed, len(order))
	for pending := 0; pending > 0 || len(results) < len(order); {
		var next <-chan time.Time
		lastChance := false
		if len(results) < len(order) {
			m := order[len(results)]
			results = append(results, probed{member: m, cause: "it does not answer"})
			pending++
			lost := func(err error) { answers <- probed{member: m, cause: err.Error()} }
			task.Go(lost, func() { answers <- m.probe(ctx) })
			next = time.After(headStart)
		} else if slices.ContainsFunc(results, func(r probed) bool { return r.fitness > down }) {
			next, lastChance = time.After(lastChanceMax), true
		}
		select {
		case <-ctx.Done():
		case <-next:
			if lastChance {
				return results, nil
			}
		case answer := <-answers:
			pending--
			answer = l.compared(answer)
			results[slices.Index(order, answer.member)] = answer
			if answer.fitness == fit {
				return results, nil
			}
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	return results, nil
}

// compared holds p against the earlier choices: a wait must not end on the state of another
// cluster, or on older state than it has seen.
func (l *serverList) compared(p probed) probed {
	switch {
	case p.cluster == "" || l.cluster == "":
	case p.cluster != l.cluster:
		p.fitness, p.cause = down, "it is not in the cluster that this command began with"
	case p.fitness == fit && p.epoch < l.epoch:
		p.fitness, p.cause = degraded, "it has not caught up with the metadata"
	}
	return p
}

func (l *serverList) noneServes(results []probed) error {
	var causes []string
	for _, m := range l.members {
		r := results[slices.IndexFunc(results, func(r probed) bool { return r.member == m })]
		causes = append(causes, fmt.Sprintf("%s (%s)", m.server, r.cause))
	}
	return fmt.Errorf("%w at %s; is `sluice serve` running there?", ErrUnreachable, strings.Join(causes, ", "))
}

// probe asks for the cluster's status.
func (m *member) probe(ctx context.Context) probed {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	var status ClusterStatus
	var err error
	if m.denied.Load() {
		err = cmp.Or(m.ping(ctx), ErrForbidden)
	} else {
		status, err = m.Cluster(ctx)
	}
	p := probed{member: m, fitness: fit}
	lost, isOutage := errors.AsType[*outage](err)
	switch {
	case err == nil:
		p.cluster, p.epoch = status.ID, status.Epoch
		p.cause = status.whyDegraded()
		if p.cause != "" {
			p.fitness = degraded
		}
	case ctx.Err() != nil:
		p.fitness, p.cause = down, "no answer within "+probeMax.String()
	case isOutage:
		p.fitness, p.cause = down, lost.cause
	case isUnavailable(err):
		p.fitness, p.cause = starting, err.Error()
	case errors.Is(err, ErrNotFound): // an agent, which shares its state with no other
		p.cluster = m.server
	case errors.Is(err, ErrForbidden):
		m.denied.Store(true)
	case errors.Is(err, ErrUnauthenticated), errors.Is(err, errCredentials), errors.Is(err, ErrUnreachable): // the last: a refused certificate
		p.refused = err
	}
	return p
}

// ping returns nil if the server gives any answer.
func (m *member) ping(ctx context.Context) error {
	_, err := m.Raw(ctx, "/livez")
	if _, isOutage := errors.AsType[*outage](err); isOutage || ctx.Err() != nil {
		return err
	}
	return nil
}

func isUnavailable(err error) bool { return errors.Is(err, ErrStarting) || errors.Is(err, ErrDraining) }
