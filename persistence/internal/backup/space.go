package backup

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/space"
)

const (
	snapshotSpaceEvery = 250 * time.Millisecond
	// SnapshotPinnedMax is how many dead bytes a snapshot may keep on a volume that is nearly full.
	SnapshotPinnedMax = 16 << 20
)

// checkSpace fails the snapshot if the store is about to refuse writes while deleted data is on
// disk only for the snapshot's sake: the node matters more than one backup.
func (p *Snapshot) checkSpace() error {
	if time.Since(p.checked) < snapshotSpaceEvery {
		return nil
	}
	p.checked = time.Now()
	for _, d := range p.s.Dir.Disks.All()[1:] {
		if d.Failure() != nil || d.ReadOnly() || d.Room() >= SnapshotPinnedMax {
			continue
		}
		if err := p.checkPinned(d, fmt.Errorf("%s: %w", d.Path, space.ErrNoSpace)); err != nil {
			return err
		}
	}
	full := p.s.Space.Writable()
	if full == nil && p.s.Space.Spare() < SnapshotPinnedMax {
		full = space.ErrNoSpace
	}
	if !errors.Is(full, space.ErrNoSpace) {
		return full
	}
	return p.checkPinned(p.s.Dir.Disks.All()[0], full)
}

// checkPinned wraps full if the snapshot keeps too much on d.
func (p *Snapshot) checkPinned(d *disks.Disk, full error) error {
	return p.use(func() error {
		if pinned := p.pinnedBytes(d); pinned > SnapshotPinnedMax {
			return fmt.Errorf("backup cancelled to free %d MiB of deleted data; run it again, to a faster target: %w", pinned>>20, full)
		}
		return nil
	})
}

// pinnedBytes estimates what the store could free on d without the snapshot: unlinked or moved segments, holes
// that wait to be punched, and the versions that Badger keeps for the transaction.
func (p *Snapshot) pinnedBytes(d *disks.Disk) (pinned int64) {
	for _, seg := range p.segments {
		if seg.disk != d {
			continue
		}
		var st unix.Stat_t
		if d.Do(func() error { return unix.Stat(seg.link, &st) }) == nil && st.Nlink == 1 {
			pinned += st.Blocks * 512
		} else if l := seg.of.log; l != nil {
			pinned += l.SegsOf(seg.id).Unpunched(seg.id)
		}
	}
	if d.Main() && p.txn.IsOpen() {
		pinned += max(p.s.KV.TableBytes()-p.tableBytes, 0)
	}
	return pinned
}
