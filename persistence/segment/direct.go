package segment

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/internal/disks"
)

// Frames that are synced at once and that nobody is about to read gain nothing from the
// page cache. To fill it takes a fifth of the processor time of a produce, and pushes out
// what consumers want. They go straight to the disk (O_DIRECT), which takes whole blocks
// only: a frame of padding before them makes them end with one.

const (
	blockBytes = 4 << 10
	// directMin is from which size on writes are padded: by 7 % there, by less than 1 % at 256 KiB.
	directMin = 32 << 10
	// stageBytes is what goes to the disk with one call.
	stageBytes = 1 << 20
	stagesMax  = 16 // in use for one disk
	paddingMax = headerSize + blockBytes - 1
)

var zeros [blockBytes]byte

// PrefersDirect says that nobody has read the log lately, and that the system has not
// refused a direct write.
func (l *Log) PrefersDirect() bool {
	return !l.files.cachedOnly.Load() && time.Since(l.files.made) >= time.Duration(l.cachedUntil.Load())
}

func (l *Log) noteRead() {
	l.cachedUntil.Store(int64(time.Since(l.files.made) + period.UnreadLog.Duration()))
}

// AppendDirect is Append past the page cache, and waits for the disk; the frames still need
// their Sync. Small writes, and those at either end of a segment, go the ordinary way.
func (l *Log) AppendDirect(frames []Frame) error {
	l.takeSpace(frames)
	bytes := int64(0)
	for i := range frames {
		bytes += l.storedSize(&frames[i])
	}
	end := l.end.Offset + bytes
	l.usual = (l.usual + bytes) / 2 // a small write among large ones keeps to the blocks
	if l.usual < directMin || l.rollDue() || end+paddingMax > l.maxBytes() {
		return l.appendCached(frames)
	}
	cachedUntil := time.Duration(l.cachedUntil.Load())
	period.UnreadLog.FiredOnceIf(cachedUntil != 0, l.files.made.Add(cachedUntil))
	padding := Frame{Kind: Padding, Payload: zeros[:-(end+headerSize)&(blockBytes-1)]}
	padded := append(append(make([]Frame, 0, 1+len(frames)), padding), frames...)
	// Behind frames that were not padded this write only brings the next to the start of a block.
	err := l.write(padded, l.end.Offset%blockBytes == 0)
	if errors.Is(err, disks.ErrFull) {
		return l.appendCached(frames)
	}
	copy(frames, padded[1:])
	return err
}

// writeDirect writes whole blocks at the end of the open segment, which is that of a block.
// Where the system cannot, it reports false, and nobody tries again.
func (l *Log) writeDirect(vec [][]byte) (done bool, err error) {
	err = l.stageAndWrite(vec)
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		if !l.files.cachedOnly.Swap(true) && l.opt.Log != nil {
			l.opt.Log.Info("direct I/O is unavailable; writing through the page cache, which uses more CPU", "err", err)
		}
		return false, nil
	}
	l.direct = l.end.Segment
	return true, err
}

func (l *Log) stageAndWrite(vec [][]byte) error {
	staging := l.files.stagingOf(l.dataDisk(l.end.Segment))
	staging <- struct{}{}
	defer func() { <-staging }()
	stage, err := takeStage()
	if err != nil {
		return err
	}
	defer returnStage(stage)
	f, err := l.files.acquireAs(l, fileKey{l.gid, l.end.Segment, true})
	if err != nil {
		return err
	}
	defer l.files.release(f)
	at, filled := l.end.Offset, 0
	for i, b := range vec {
		for len(b) > 0 {
			n := copy(stage[filled:], b)
			b, filled = b[n:], filled+n
			if last := len(b) == 0 && i == len(vec)-1; !last && filled < len(stage) {
				continue
			}
			if _, err := f.WriteAt(stage[:filled], at); err != nil {
				return fmt.Errorf("%w, at byte %d", err, at)
			}
			at, filled = at+int64(filled), 0
		}
	}
	return nil
}
