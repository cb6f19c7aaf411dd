// Package stopreport carries what stopping components leave undelivered from an agent to its
// node's health, where the command that stopped them finds it.
package stopreport

import (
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

// LostPath is the path under which health shows a topology's LostError.
func LostPath(topology string) string { return "topology/" + topology + "/lost" }

// DeadLettersPath is the same for a DeadLettersError.
func DeadLettersPath(topology string) string { return "topology/" + topology + deadLettersSuffix }

// UnpublishedPath is the same for an UnpublishedError.
func UnpublishedPath(topology string) string { return "topology/" + topology + "/unpublished" }

// Log has, for each path, the reports of the last change that made any. The zero Log is empty, and
// safe for concurrent use.
type Log struct {
	mu     sync.Mutex
	byPath map[string]report
}

// textsMax bounds the texts of one report. Further ones are only counted.
const textsMax = 20

type report struct {
	at       time.Time
	topology string
	texts    []string
	omitted  int
	outdated bool // a later change has begun
}

// Begin comes before a change of topology, whose reports then replace the earlier ones.
func (l *Log) Begin(topology string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for path, r := range l.byPath {
		r.outdated = r.outdated || r.topology == topology
		l.byPath[path] = r
	}
}

// Add takes all of this package's errors that err wraps, and ignores others.
func (l *Log) Add(topology string, err error) {
	switch e := err.(type) {
	case LostError:
		l.add(topology, LostPath(topology), string(e))
	case UnpublishedError:
		l.add(topology, UnpublishedPath(topology), string(e))
	case DeadLettersError:
		l.add(topology, DeadLettersPath(topology), string(e))
	case interface{ Unwrap() error }:
		l.Add(topology, e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, one := range e.Unwrap() {
			l.Add(topology, one)
		}
	}
}

func (l *Log) add(topology, path, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byPath == nil {
		l.byPath = map[string]report{}
	}
	r := l.byPath[path]
	if r.outdated || time.Since(r.at) > reportTime {
		r = report{topology: topology}
	}
	r.at = time.Now()
	if len(r.texts) < textsMax {
		r.texts = append(r.texts, servertext.OneLine(text))
	} else {
		r.omitted++
	}
	l.byPath[path] = r
}

func (r report) String() string {
	text := fmt.Sprintf("at %s, %s", r.at.UTC().Format("15:04:05.000 MST"), strings.Join(r.texts, "; "))
	if r.omitted > 0 {
		text += fmt.Sprintf("; the log has %d more", r.omitted)
	}
	return text
}

// Recent returns the reports by path. Each has its time, so that a repeated loss reads differently.
// Those of dead letters are left out unless the node still has some.
func (l *Log) Recent(hasDeadLetters bool) map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byPath, func(_ string, r report) bool { return time.Since(r.at) > reportTime })
	texts := map[string]string{}
	for path, r := range l.byPath {
		if hasDeadLetters || !strings.HasSuffix(path, deadLettersSuffix) {
			texts[path] = r.String()
		}
	}
	return texts
}
