package link

import (
	"cmp"
	"fmt"
	"slices"
)

// nameListBytes leaves room for the rest of a note.
const nameListBytes = 200

// addNote adds a line that is safe to print. Notes of one kind say the same of different things.
func (f *findings) addNote(kind, text string) {
	if f.noteKinds == nil {
		f.noteKinds = map[string]string{}
	}
	f.notes = append(f.notes, text)
	f.noteKinds[text] = kind
}

// addNotes adds those of other.
func (f *findings) addNotes(other findings) {
	for _, text := range other.notes {
		f.addNote(other.noteKinds[text], text)
	}
}

// noteTexts sorts the notes and drops repeats. Beyond findingsMax it shortens the most frequent
// kinds, and keeps at least one note of each.
func (f *findings) noteTexts() []string {
	texts := slices.Compact(slices.Sorted(slices.Values(f.notes)))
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

// nameLists joins names into as many lists as it takes for each to fit into a note.
func nameLists(names []string) (lists []string) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if last := len(lists) - 1; last >= 0 && len(lists[last])+len(name) < nameListBytes {
			lists[last] += ", " + name
		} else {
			lists = append(lists, name)
		}
	}
	return lists
}
