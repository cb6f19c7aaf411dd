package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// A request may rightly take minutes, so its server is pinged meanwhile, every pingEvery.
	pingEvery = time.Second
	// readSilenceMax and changeSilenceMax are how long a ping may take. To give up a change
	// leaves its outcome unknown, so that takes more.
	readSilenceMax   = 2 * time.Second
	changeSilenceMax = 10 * time.Second
	// electionMax is how long a change waits for a fit server before it goes to a degraded one.
	electionMax   = 3 * time.Second
	electionRetry = 200 * time.Millisecond
)

// outage is an error after which another server may be asked: no node has answered.
type outage struct {
	error
	cause string // without the server's name and without advice
}

func (o *outage) Unwrap() error { return o.error }

// isRead reports whether a request changes nothing.
func isRead(method, path string) bool {
	return method == http.MethodGet || strings.HasSuffix(path, "/plan")
}

// failOver calls send with the client of one server of c's list after the other, until one answers.
// A change goes to another only if no connection was made for it.
func failOver[T any](ctx context.Context, c *Client, read bool, send func(context.Context, *Client) (T, error)) (out T, err error) {
	if c.pinned != nil {
		return watched(ctx, c, c.pinned, changeSilenceMax, send)
	}
	to, err := c.list.chooseFor(ctx, read, nil)
	for tries := 1; err == nil; tries++ {
		var connected atomic.Bool
		traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
		silenceMax := changeSilenceMax
		if read && to.fitness == fit { // else there is no better server to go on to
			silenceMax = readSilenceMax
		}
		var failure error
		out, failure = watched(traced, c, to.member, silenceMax, send)
		lost, isOutage := errors.AsType[*outage](failure)
		switch {
		case failure == nil, ctx.Err() != nil:
			return out, failure
		case isOutage && !read && connected.Load():
			return out, NewError(fmt.Sprintf("no answer from %s to a change (%s); it may have taken effect, so it was not sent to another server: "+
				"check before you repeat the command", to.server, lost.cause), ErrUnreachable)
		case tries > len(c.list.members):
			return out, failure
		case isOutage:
			to, err = c.list.chooseFor(ctx, read, &probed{member: to.member, cause: lost.cause})
		case to.fitness == starting && isUnavailable(failure):
			return out, to.unfit
		case read && (isUnavailable(failure) || errors.Is(failure, ErrNodeUnreachable)):
			// That may be the state of the server, or of what was asked for, such as another node.
			asked := to.member
			if to, err = c.list.choose(ctx, 0, nil); err == nil && to.member == asked {
				return out, failure
			}
		default:
			return out, failure
		}
	}
	return out, err
}

// chooseFor is choose for one request. A change always gets a new probe, and waits out an election.
func (l *serverList) chooseFor(ctx context.Context, read bool, failed *probed) (choice, error) {
	if read {
		return l.choose(ctx, choiceLasts, failed)
	}
	end := time.Now().Add(electionMax)
	for {
		to, err := l.choose(ctx, 0, failed)
		if err != nil || to.fitness == fit || time.Now().After(end) {
			return to, err
		}
		if !backoff.Sleep(ctx, electionRetry) {
			return to, ctx.Err()
		}
	}
}

// watched calls send with m, and gives up if m leaves a ping unanswered for silenceMax.
// A refused ping does not count: a node that stops still finishes its requests.
func watched[T any](ctx context.Context, c *Client, m *member, silenceMax time.Duration, send func(context.Context, *Client) (T, error)) (T, error) {
	sending, giveUp := context.WithCancel(ctx)
	defer giveUp()
	// Not from ctx, whose trace is about the request alone.
	stop := task.Background(context.Background(), func(ctx context.Context) {
		for range task.Ticks(ctx.Done(), pingEvery) {
			limited, cancel := context.WithTimeout(ctx, silenceMax)
			err := m.ping(limited)
			cancel()
			if errors.Is(err, context.DeadlineExceeded) {
				giveUp()
				return
			}
		}
	})
	defer stop()
	out, err := send(sending, c.via(m))
	if err != nil && sending.Err() != nil && ctx.Err() == nil {
		cause := "no answer within " + silenceMax.String()
		err = &outage{fmt.Errorf("%w at %s (%s)", ErrUnreachable, m.server, cause), cause}
	}
	return out, err
}
