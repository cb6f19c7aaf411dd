package sharedlog

import (
	"os"

	"github.com/sluicehq/sluice/persistence/segment"
)

const (
	// prefillBytes of zeros are written at a time, while commits average up to smallCommit.
	prefillBytes = 128 << 10
	smallCommit  = 16 << 10
	pageBytes    = 4 << 10
)

// prefill decides when zeros are written ahead of the frames. An fsync of blocks that the file
// already has commits no metadata. fallocate would not do: its blocks are marked as written later.
type prefill struct {
	end    segment.Position // of the last commit
	filled int64            // where the zeros in that file end
	usual  int64            // bytes of a commit, a moving average
}

// after returns the range to fill after a commit that reaches to end. It never begins before end.
func (p *prefill) after(end segment.Position) (from, to int64) {
	if end.Segment != p.end.Segment {
		p.end.Offset, p.filled = 0, 0
	}
	p.usual += (end.Offset - p.end.Offset - p.usual) / 8
	p.end = end
	if end.Offset < p.filled || !p.small() {
		return 0, 0
	}
	p.filled = end.Offset - end.Offset%pageBytes + prefillBytes
	return end.Offset, p.filled
}

func (p *prefill) small() bool { return p.usual <= smallCommit }

var zeroPage [pageBytes]byte

// writeZeros ignores errors: frames do not need the zeros, and the fsync reports a failing disk.
func (l *Log) writeZeros() {
	end := l.Segments.End()
	from, to := l.prefill.after(end)
	if to = min(to, l.opt.Bytes); from >= to {
		return
	}
	f, err := os.OpenFile(l.Segments.Path(end.Segment), os.O_WRONLY, 0)
	if err != nil {
		return
	}
	// A larger write would make large folios, which every small commit dirties whole.
	for n := 0; from < to && err == nil; from += int64(n) {
		n, err = f.WriteAt(zeroPage[from%pageBytes:], from)
	}
	_ = f.Close()
}
