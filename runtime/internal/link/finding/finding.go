// Package finding collects and words what a link tells its user: problems, notes and errors.
package finding

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// findingsMax bounds each list of problems or notes in an answer.
const findingsMax = 100

// Findings are what a session has to tell. A problem keeps something from being copied, and holds
// up a promotion. A note does neither.
type Findings struct {
	Problems []Problem
	Notes    []string
	// noteKinds is by text; see AddNote.
	noteKinds map[string]string
}

// Problem keeps something from being copied.
type Problem struct{ Topic, Text string } // topic is "" for the whole link

func (p Problem) String() string { return strings.TrimPrefix(p.Topic+": "+p.Text, ": ") }

// Fail adds a problem, unless err is nil.
func (f *Findings) Fail(topic string, err error) {
	if err != nil {
		f.Problems = append(f.Problems, Problem{topic, Describe(err)})
	}
}

// Note adds a note, whose kind is its format.
func (f *Findings) Note(format string, args ...any) {
	f.AddNote(format, Describe(fmt.Errorf(format, args...)))
}

// ProblemTexts returns the problems for an answer; see Bounded.
func (f *Findings) ProblemTexts() (texts []string) {
	for _, p := range f.Problems {
		texts = append(texts, p.String())
	}
	return Bounded(texts)
}

// Bounded sorts lines, drops repeats, and keeps findingsMax of them.
func Bounded(lines []string) []string {
	lines = slices.Compact(slices.Sorted(slices.Values(lines)))
	if more := len(lines) - findingsMax; more > 0 {
		return append(lines[:findingsMax], fmt.Sprintf("and %d more", more))
	}
	return lines
}

// Err is the first problem, or nil.
func (f *Findings) Err() error {
	switch len(f.Problems) {
	case 0:
		return nil
	case 1:
		return errors.New(f.Problems[0].String())
	}
	// One of the whole link tends to explain the others.
	first := slices.MinFunc(f.Problems, func(a, b Problem) int { return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Text, b.Text)) })
	return fmt.Errorf("%s (and %d more)", first, len(f.Problems)-1)
}

// Describe words an error for a user. It may quote a server, and never a credential.
func Describe(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return servertext.OneLine(strings.ReplaceAll(topologies.Redact(err.Error()), context.DeadlineExceeded.Error(), "no answer in time"))
	}
	return servertext.OneLine(topologies.Redact(err.Error()))
}

// AtSource says what was being asked of the source, and how to get a missing right.
func AtSource(doing string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s at the source: %w", doing, clientprops.Explain(err))
}

// namedMax bounds the examples of one kind in a sentence.
const namedMax = 3

// Some lists the first of names, and counts the others.
func Some(names []string) string {
	return plural.Some(slices.Compact(slices.Sorted(slices.Values(names))), namedMax)
}

// Invalid returns an ErrInvalid with another text.
func Invalid(format string, args ...any) error {
	return localclient.Reword(ErrInvalid, "%s", fmt.Sprintf(format, args...))
}

// Errors of a request, and of the node that gets it.
var (
	ErrInvalid     = errors.New("invalid link request")
	ErrUnavailable = errors.New("this node is starting or stopping, or serves no topics")
)

// nameListBytes leaves room for the rest of a note.
const nameListBytes = 200

// AddNote adds a line that is safe to print. Notes of one kind say the same of different things.
func (f *Findings) AddNote(kind, text string) {
	if f.noteKinds == nil {
		f.noteKinds = map[string]string{}
	}
	f.Notes = append(f.Notes, text)
	f.noteKinds[text] = kind
}

// Clone returns a copy that shares nothing.
func (f *Findings) Clone() Findings {
	return Findings{slices.Clone(f.Problems), slices.Clone(f.Notes), maps.Clone(f.noteKinds)}
}

// AddNotes adds those of other.
func (f *Findings) AddNotes(other Findings) {
	for _, text := range other.Notes {
		f.AddNote(other.noteKinds[text], text)
	}
}

// NoteTexts sorts the notes and drops repeats. Beyond findingsMax it shortens the most frequent
// kinds, and keeps at least one note of each.
func (f *Findings) NoteTexts() []string {
	texts := slices.Compact(slices.Sorted(slices.Values(f.Notes)))
	counts, rank := map[string]int{}, map[string]int{}
	for _, text := range texts {
		kind := f.noteKinds[text]
		rank[text] = counts[kind]
		counts[kind]++
	}
	limit := max(findingsMax, len(counts))
	if len(texts) <= limit {
		return texts
	}
	slices.SortStableFunc(texts, func(a, b string) int { return cmp.Compare(rank[a], rank[b]) })
	slices.Sort(texts[:limit])
	return append(texts[:limit], fmt.Sprintf("and %d more", len(texts)-limit))
}

// NameLists joins names into as many lists as it takes for each to fit into a note.
func NameLists(names []string) (lists []string) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if last := len(lists) - 1; last >= 0 && len(lists[last])+len(name) < nameListBytes {
			lists[last] += ", " + name
		} else {
			lists = append(lists, name)
		}
	}
	return lists
}
