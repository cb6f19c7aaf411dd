package api

import "sync"

// Losses counts committed events whose files were deleted or damaged before they reached
// the store. It is by file, since retries find the same loss again. A nil one counts nothing.
type Losses struct {
	mu     sync.Mutex
	byFile map[string]int64
	total  int64
}

// Note counts a file's events as lost. events is 0 if their number is unknown, and then counts as one.
func (l *Losses) Note(file string, events int64) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byFile == nil {
		l.byFile = map[string]int64{}
	}
	events = max(events, 1)
	l.total += events - l.byFile[file]
	l.byFile[file] = events
}

// Retract undoes Note for a file that is in the store after all.
func (l *Losses) Retract(file string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total -= l.byFile[file]
	delete(l.byFile, file)
}

// Events is the sum over all files.
func (l *Losses) Events() int64 {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}
