package persistence

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

const (
	snapshotSpaceEvery = 250 * time.Millisecond
	// snapshotPinnedMax is how many dead bytes a snapshot may keep on a volume that is nearly full.
	snapshotPinnedMax = 16 << 20
)

// checkSpace fails the snapshot if the store is about to refuse writes while deleted data is on
// disk only for the snapshot's sake: the node matters more than one backup.
func (p *Snapshot) checkSpace() error {
	if time.Since(p.checked) < snapshotSpaceEvery {
		return nil
	}
	p.checked = time.Now()
	full := p.s.space.writable()
	if full == nil && p.s.space.spare() < snapshotPinnedMax {
		full = ErrNoSpace
	}
	if !errors.Is(full, ErrNoSpace) {
		return full
	}
	return p.use(func() error {
		if pinned := p.pinnedBytes(); pinned > snapshotPinnedMax {
			return fmt.Errorf("backup cancelled to free %d MiB of deleted data; run it again, to a faster target: %w", pinned>>20, full)
		}
		return nil
	})
}

// pinnedBytes estimates what the store could free without the snapshot: unlinked segments, holes
// that wait to be punched, and the versions that Badger keeps for the transaction.
func (p *Snapshot) pinnedBytes() (pinned int64) {
	for _, seg := range p.segments {
		var st unix.Stat_t
		if unix.Stat(seg.link, &st) == nil && st.Nlink == 1 {
			pinned += st.Blocks * 512
		} else if l := seg.of.log; l != nil {
			pinned += l.segsOf(seg.id).Unpunched(seg.id)
		}
	}
	if p.txn.versions != nil {
		pinned += max(p.s.tender.purger.tableBytes()-p.tableBytes, 0)
	}
	return pinned
}
