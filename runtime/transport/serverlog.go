package transport

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/transport/internal/direct"
)

// serverLog is where the embedded server's log goes: what it refuses is
// counted, and what it says again and again is said once in a while.
type serverLog struct {
	t     *Transport
	fatal chan string
	// listens wakes ready: until the port is shared, the server greets Kafka's clients as nodes.
	listens chan struct{}

	mu   sync.Mutex
	said map[string]time.Time
}

var _ server.Logger = (*serverLog)(nil)

// readyPoll is how often ready looks for the route listener.
const readyPoll = 2 * time.Millisecond

// ready waits until the server takes routes, or says why it will not. The server's own
// ReadyForConnections also wants a listener for clients.
func (l *serverLog) ready(s *server.Server) error {
	poll := time.NewTicker(readyPoll)
	defer poll.Stop()
	for deadline := time.After(readyMax); s.ClusterAddr() == nil; {
		select {
		case why := <-l.fatal:
			return errors.New(why)
		case <-deadline:
			return fmt.Errorf("the NATS server was not ready after %v", readyMax)
		case <-l.listens:
		case <-poll.C:
		}
	}
	return nil
}

// refusals are in the server's lines about those it does not let in, or that do
// not let it in.
var refusals = []string{"authentication error", "Authorization Violation", "Authorization Timeout", "TLS route handshake error", "TLS handshake error"}

// networkErrors end a handshake with a node that is down, frozen or cut off, whatever its key.
var networkErrors = []string{"i/o timeout", "EOF", "connection reset by peer", "broken pipe", "use of closed network connection"}

func isRefusal(line string) bool {
	has := func(words string) bool { return strings.Contains(line, words) }
	return slices.ContainsFunc(refusals, has) && !slices.ContainsFunc(networkErrors, has)
}

func (l *serverLog) warn(format string, v []any) {
	text := fmt.Sprintf(format, v...)
	if strings.Contains(text, `authentication error - User "`+direct.User+`"`) && l.t.o.Lines != DirectOff {
		return // see direct.Acceptor.Check
	}
	if strings.Contains(text, "Route Accept Error") && strings.Contains(text, "i/o timeout") {
		return // see direct.TakeListener
	}
	if isRefusal(text) {
		l.t.refuse(WrongKey, 0, "err", text)
		return
	}
	if strings.Contains(text, "solicited routes will not be verified") && l.t.o.TLS.VerifyPeerCertificate != nil {
		return // they are, by that callback
	}
	if strings.Contains(text, "Slow Consumer") {
		l.t.figures.cut.Add(1)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.said[format]) >= refusalQuiet {
		l.said[format] = now
		l.t.log.Warn("NATS server", "says", text)
	}
}

// Warnf logs a warning.
func (l *serverLog) Warnf(format string, v ...any) { l.warn(format, v) }

// Errorf logs an error, which the server lives with.
func (l *serverLog) Errorf(format string, v ...any) { l.warn(format, v) }

// Fatalf is called when the server cannot start.
func (l *serverLog) Fatalf(format string, v ...any) {
	why := fmt.Sprintf(format, v...)
	if strings.Contains(why, fmt.Sprintf("127.0.0.1:%d", noClientPort)) {
		return // as intended
	}
	select {
	case l.fatal <- why:
	default:
	}
}

// Noticef logs what matters to those who look for something.
func (l *serverLog) Noticef(format string, v ...any) {
	if strings.HasPrefix(format, "Listening for route connections") {
		task.Notify(l.listens)
	}
	l.t.log.Debug("NATS server", "says", fmt.Sprintf(format, v...))
}

// Debugf drops what it is told.
func (l *serverLog) Debugf(string, ...any) {}

// Tracef drops what it is told.
func (l *serverLog) Tracef(string, ...any) {}
