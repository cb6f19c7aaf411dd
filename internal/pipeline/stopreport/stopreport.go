// Package stopreport carries what stopping components leave undelivered from an agent to its
// node's health, where the command that stopped them finds it.
package stopreport

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/text/servertext"
)

// reportTime is long enough for an alert to fire.
const reportTime = 10 * time.Minute

// LostError describes events that are gone.
type LostError string

func (e LostError) Error() string { return string(e) }

// DeadLettersError describes events that became dead letters.
type DeadLettersError string

func (e DeadLettersError) Error() string { return string(e) }

// UnpublishedError describes events in files that a removed sink has not published.
type UnpublishedError string

func (e UnpublishedError) Error() string { return string(e) }

const deadLettersSuffix = "/dead-letters"

// LostPart is the part under which health shows a topology's LostError.
func LostPart(topology string) string { return "topology/" + topology + "/lost" }

// DeadLettersPart is the same for a DeadLettersError.
func DeadLettersPart(topology string) string { return "topology/" + topology + deadLettersSuffix }

// UnpublishedPart is the same for an UnpublishedError.
func UnpublishedPart(topology string) string { return "topology/" + topology + "/unpublished" }

// Log has the newest report of each part. The zero Log is empty, and safe for concurrent use.
type Log struct {
	mu     sync.Mutex
	byPart map[string]report
}

type report struct {
	at   time.Time
	text string
}

// Add ignores an err that wraps none of this package's errors.
func (l *Log) Add(topology string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byPart == nil {
		l.byPart = map[string]report{}
	}
	if lost, ok := errors.AsType[LostError](err); ok {
		l.byPart[LostPart(topology)] = report{time.Now(), string(lost)}
	}
	if unpublished, ok := errors.AsType[UnpublishedError](err); ok {
		l.byPart[UnpublishedPart(topology)] = report{time.Now(), string(unpublished)}
	}
	if dead, ok := errors.AsType[DeadLettersError](err); ok {
		l.byPart[DeadLettersPart(topology)] = report{time.Now(), string(dead)}
	}
}

// Recent returns the reports by part. Each has its time, so that a repeated loss reads differently.
// Those of dead letters are left out unless the node still has some.
func (l *Log) Recent(hasDeadLetters bool) map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byPart, func(_ string, r report) bool { return time.Since(r.at) > reportTime })
	texts := map[string]string{}
	for part, r := range l.byPart {
		if hasDeadLetters || !strings.HasSuffix(part, deadLettersSuffix) {
			texts[part] = fmt.Sprintf("at %s, %s", r.at.UTC().Format("15:04:05.000 MST"), servertext.OneLine(r.text))
		}
	}
	return texts
}
