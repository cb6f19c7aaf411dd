package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
)

const (
	progressBytes = 1 << 20 // between two reports
	frameOverhead = 100     // about what a batch takes in segments besides its payload
)

// Pass is one reading of the store by Check or Repair, for Options.Progress. A nil one reports nothing.
type Pass struct {
	report                func(step string, done, total int64)
	step                  string
	done, reported, total int64
}

func (dd *Dir) BeginPass(step string) *Pass {
	if dd.Progress == nil {
		return nil
	}
	p := &Pass{report: dd.Progress, step: step}
	_ = filepath.Walk(dd.SegmentDir(), func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode()&fs.ModeSymlink != 0 {
			info, err = os.Stat(path)
		}
		if err == nil && !info.IsDir() {
			p.total += info.Size()
		}
		return nil // it is an estimate
	})
	p.report(step, 0, p.total)
	return p
}

// Read counts a batch of so many bytes.
func (p *Pass) Read(bytes int) {
	if p == nil {
		return
	}
	if p.done += int64(bytes) + frameOverhead; p.done-p.reported >= progressBytes {
		p.reported = p.done
		p.report(p.step, p.done, max(p.total, p.done))
	}
}
