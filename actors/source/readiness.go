package source

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
)

// problems are the reasons why a running source cannot do all its work. Embedding
// them makes it watched. The zero value has none.
type problems struct {
	problemsMu sync.Mutex
	bySubject  map[string]kafkaclient.Problem
}

// report sets the problem of a subject, such as a file or a port; nil clears it.
func (p *problems) report(subject string, err error) {
	p.problemsMu.Lock()
	defer p.problemsMu.Unlock()
	if err == nil {
		delete(p.bySubject, subject)
		return
	}
	if p.bySubject == nil {
		p.bySubject = map[string]kafkaclient.Problem{}
	}
	now, known := p.bySubject[subject]
	if now.Reason = err.Error(); !known {
		now.Since = time.Now()
	}
	p.bySubject[subject] = now
}

// problem is the oldest one, or nil.
func (p *problems) problem() (oldest *kafkaclient.Problem) {
	p.problemsMu.Lock()
	defer p.problemsMu.Unlock()
	for _, one := range p.bySubject {
		if oldest == nil || one.Since.Before(oldest.Since) {
			oldest = &one
		}
	}
	if more := len(p.bySubject) - 1; more > 0 {
		oldest.Reason += fmt.Sprintf(" (and %d more)", more)
	}
	return oldest
}

// startup tells when a source that does not listen has got past what can fail its start.
type startup struct {
	done chan struct{}
	once *sync.Once
}

func newStartup() startup { return startup{make(chan struct{}), new(sync.Once)} }

func (s startup) up() { s.once.Do(func() { close(s.done) }) }

func (s startup) whenUp() <-chan struct{} { return s.done }

// awaitUp says whether src has started before ctx ends.
func awaitUp(ctx context.Context, src Source) bool {
	switch src := src.(type) {
	case interface {
		Addr(context.Context) (net.Addr, error)
	}:
		_, err := src.Addr(ctx)
		return err == nil
	case interface{ whenUp() <-chan struct{} }:
		select {
		case <-src.whenUp():
		case <-ctx.Done():
			return false
		}
	}
	return true
}
