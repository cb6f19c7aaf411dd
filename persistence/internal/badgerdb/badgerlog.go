package badgerdb

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/sluicehq/sluice/persistence/internal/health"
)

// badgerLog takes what Badger says. Some errors of its value log and tables
// are only logged and the commit succeeds; here they stop the store.
type badgerLog struct {
	log    *slog.Logger
	health *health.State // nil where Badger is opened without a store
	// errors gets the text of each error, if it has room; it may be nil.
	errors chan string
}

func (b badgerLog) Errorf(format string, args ...any) {
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	b.log.Error("badger", "says", text)
	select {
	case b.errors <- strings.TrimSuffix(text, ", retrying"):
	default:
	}
	if b.health != nil && b.health.Live.Load() { // Open and Close return their errors
		b.health.Fail(fmt.Errorf("badger: %s", text))
	}
}

func (b badgerLog) Warningf(format string, args ...any) {
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	if strings.Contains(text, "compact") || strings.Contains(text, "Compact") {
		b.Errorf(format, args...)
		return
	}
	b.log.Warn("badger", "says", text)
}

func (b badgerLog) Infof(string, ...any) {}

func (b badgerLog) Debugf(string, ...any) {}
