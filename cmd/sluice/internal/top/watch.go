package top

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

const requestTimeout = 10 * time.Second

// update is the result of one request.
type update struct {
	overview admin.Overview
	err      error
}

// fatal says that asking again cannot help, and would fill the node's audit log.
func (u update) fatal() bool {
	return errors.Is(u.err, admin.ErrUnauthenticated) || errors.Is(u.err, admin.ErrForbidden)
}

// watch asks once, and if that succeeds goes on asking until ctx ends, whatever the answers.
func watch(ctx context.Context, interval time.Duration, ask func(context.Context) (admin.Overview, error)) (admin.Overview, <-chan update, error) {
	once := func() (u update) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		if u.overview, u.err = ask(ctx); errors.Is(u.err, context.DeadlineExceeded) {
			u.err = fmt.Errorf("%w within %s", admin.ErrUnreachable, requestTimeout)
		}
		return u
	}
	first := once()
	if first.err != nil {
		return first.overview, nil, first.err
	}
	updates := make(chan update)
	go func() {
		for range task.Ticks(ctx.Done(), interval) {
			if task.Send(ctx, updates, once()) != nil {
				return
			}
		}
	}()
	return first.overview, updates, nil
}

// printer writes one frame after the other.
type printer struct {
	out, warn io.Writer
	json      bool
	selection *selection
	limit     int
}

// run prints count frames; 0 is without end. An outage is reported once.
func (p printer) run(ctx context.Context, count int, first admin.Overview, updates <-chan update) error {
	printed, lost := 0, false
	for u := (update{overview: first}); ctx.Err() == nil; {
		switch {
		case u.fatal():
			return u.err
		case u.err != nil && !lost:
			_, _ = fmt.Fprintf(p.warn, "warning: %s; reconnecting\n", cli.FirstLine(u.err.Error()))
		case u.err == nil:
			if lost {
				_, _ = fmt.Fprintln(p.warn, "reconnected")
			}
			if err := p.print(u.overview, printed == 0); err != nil {
				return err
			}
			if printed++; printed == count {
				return nil
			}
		}
		lost = u.err != nil
		u, _ = task.Receive(ctx, updates) // the loop ends with ctx
	}
	return &cli.ExitError{Code: cli.ExitInterrupted}
}

func (p printer) print(o admin.Overview, first bool) error {
	var text strings.Builder
	if p.json {
		line, err := json.Marshal(o)
		if err != nil {
			return err
		}
		text.WriteString(terminal.EscapeJSON(string(line)) + "\n")
	} else {
		if !first {
			text.WriteString("\n")
		}
		for _, l := range plainFrame(&o, p.selection, p.limit, cli.TableWidth(p.out)) {
			text.WriteString(l.text + "\n")
		}
	}
	_, err := io.WriteString(p.out, text.String())
	return err
}
