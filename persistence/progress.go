package persistence

import (
	"io/fs"
	"path/filepath"
)

const (
	progressBytes = 1 << 20 // between two reports
	frameOverhead = 100     // about what a batch takes in segments besides its payload
)

// pass is one reading of the store by Check or Repair, for Options.Progress. A nil one reports nothing.
type pass struct {
	report                func(step string, done, total int64)
	step                  string
	done, reported, total int64
}

func (dd *dataDir) beginPass(step string) *pass {
	if dd.opt.Progress == nil {
		return nil
	}
	p := &pass{report: dd.opt.Progress, step: step}
	_ = filepath.Walk(dd.segmentDir(), func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			p.total += info.Size()
		}
		return nil // it is an estimate
	})
	p.report(step, 0, p.total)
	return p
}

// read counts a batch of so many bytes.
func (p *pass) read(bytes int) {
	if p == nil {
		return
	}
	if p.done += int64(bytes) + frameOverhead; p.done-p.reported >= progressBytes {
		p.reported = p.done
		p.report(p.step, p.done, max(p.total, p.done))
	}
}
