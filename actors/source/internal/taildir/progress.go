package taildir

import (
	"maps"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// progress is a copy of how far the files are read, for other goroutines. Each listing
// renews it, and listings go on while the channel is full.
type progress struct {
	// These belong to the goroutine of Run.
	groups    fileGroups
	positions *positions
	// recovering is the rotated copy that is being read, or nil. No listing has it.
	recovering *tailFile

	mu          sync.Mutex
	files       map[*tailFile]followed // the keys are only compared
	taken       map[string]int64       // by stream: the end of the last batch that Emit has taken
	emptyGroups []string               // replaced, never changed
}

type followed struct {
	api.FileProgress        // without UnreadBytes
	stream           string // "" until the file is identified
	start            int64  // what lies before was read in an earlier run, or is skipped
}

// list describes at most limit files.
func (p *progress) list(limit int) api.FileList {
	p.mu.Lock()
	defer p.mu.Unlock()
	tally := fileio.Tally{Limit: limit}
	for _, f := range p.files {
		read := max(f.start, p.taken[f.stream])
		f.UnreadBytes = max(f.SizeBytes-read, 0)
		tally.Add(f.FileProgress)
	}
	list := tally.List()
	list.EmptyGroups = p.emptyGroups
	return list
}

// took notes a batch that Emit has taken.
func (p *progress) took(at api.Checkpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.taken == nil {
		p.taken = map[string]int64{}
	}
	p.taken[at.Stream] = int64(at.Pos)
}

// noteListing replaces the progress of all files. matched is what the listing has found.
func (p *progress) noteListing(matched []found, byID map[fileio.FileID]*tailFile, order []*tailFile) {
	files := make(map[*tailFile]followed, len(order))
	matches := map[*tailGroup]bool{}
	for _, m := range matched {
		matches[m.group] = true
		if f := byID[m.id]; f != nil {
			files[f] = p.describe(f, api.FileProgress{SizeBytes: m.size, Modified: m.mtime})
		}
	}
	var emptyGroups []string
	for _, g := range p.groups {
		if !matches[g] {
			emptyGroups = append(emptyGroups, g.name)
		}
	}
	streams := make(map[string]bool, len(order))
	for _, f := range order {
		streams[f.stream] = true
		if !f.listed {
			files[f] = p.describe(f, f.statUnlisted())
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.recovering; f != nil {
		files[f] = p.files[f]
		streams[f.stream] = true
	}
	p.files, p.emptyGroups = files, emptyGroups
	maps.DeleteFunc(p.taken, func(stream string, _ int64) bool { return !streams[stream] })
}

// showRecovering lists f as the rotated copy that is being read; nil ends that.
func (p *progress) showRecovering(f *tailFile) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.files, p.recovering)
	p.recovering = f
	if f != nil {
		p.files[f] = followed{api.FileProgress{Path: f.path, SizeBytes: f.size, Modified: f.mtime, Note: "rotated"}, f.stream, f.pos}
	}
}

// statUnlisted has the size and the time of a file that no listing finds. Its writer may still append.
func (f *tailFile) statUnlisted() api.FileProgress {
	if f.f != nil {
		if info, err := f.f.Stat(); err == nil {
			return api.FileProgress{SizeBytes: info.Size(), Modified: info.ModTime()}
		}
	}
	return api.FileProgress{SizeBytes: f.size, Modified: f.mtime}
}

// noteTurn renews the progress of a file that has had its turn.
func (p *progress) noteTurn(f *tailFile, lastListed time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.files == nil {
		return
	}
	seen := p.files[f].FileProgress
	if f.looked.After(lastListed) {
		seen = api.FileProgress{SizeBytes: f.size, Modified: f.mtime}
	}
	p.files[f] = p.describe(f, seen)
}

// describe describes f, of which seen has the size and the time.
func (p *progress) describe(f *tailFile, seen api.FileProgress) followed {
	state := followed{stream: f.stream, start: f.holeEnd}
	state.FileProgress = api.FileProgress{Path: f.path, SizeBytes: seen.SizeBytes, Modified: seen.Modified}
	if f.gzip != nil && f.gzip.size > 0 {
		state.SizeBytes = f.gzip.size
	}
	switch {
	case f.stream == "":
		state.start = p.positions.expectedPos(f)
	case state.SizeBytes < f.pos: // truncated: its next turn begins a new stream
		state.stream, state.start = "", 0
	}
	switch {
	case f.failing:
		state.Note = "cannot be read"
	case !f.listed:
		state.Note = "renamed or deleted"
	}
	return state
}
