package kafkaclient

import (
	"math"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// A link's source that goes back to a disk snapshot may keep its groups' offsets, which then lie
// after records that nobody has read. The link commits them in the next copy of the topic.

// lastRead is the last position that a member has committed in a link's copy of a partition.
type lastRead struct {
	Copy   int64  `json:"copy"`
	Offset int64  `json:"offset"`
	Epoch  int32  `json:"epoch"`
	Sum    uint32 `json:"sum,omitempty"`
	// Reused says that the link may still commit an offset that is too high.
	Reused bool `json:"reused,omitempty"`
}

// mayBeLinks reports whether a link may have committed a group's offset. Consumers commit a leader epoch.
func mayBeLinks(offset int64, epoch int32) bool { return offset > 0 && epoch < 0 }

// relocate is for a member without a position. The result counts only if the decision finds reused offsets.
func (l lastRead) relocate(partition int32, now topiccopy.Copy) (relocation, bool) {
	at := Position{Offset: l.Offset, Epoch: l.Epoch, Copy: l.Copy, Sum: l.Sum}
	_, promoted := now.ShiftOf(l.Copy, partition)
	switch {
	case !now.Again():
		return relocation{}, false
	case l.Copy != 0 && !promoted: // or it is the present copy
	case len(now.Earlier) > 0:
		at = Position{Offset: math.MaxInt64, Copy: now.Earlier[len(now.Earlier)-1].Created}
	default:
		return relocation{}, false
	}
	return relocate(at, partition, now, false)
}

// reusedIn reports whether the member has found reused offsets in the copy, while that was a mirror.
func (l lastRead) reusedIn(created int64) bool { return l.Reused && l.Copy == created }

// limit takes back the group's offset if the link has raised it again while the member was stopped.
func (l lastRead) limit(group Position) Position {
	if l.reusedIn(group.Copy) && mayBeLinks(group.Offset, group.Epoch) && group.Offset > l.Offset {
		return group.at(l.Offset, none)
	}
	return group
}

// distrustGroup returns the group's position that counts for a newly assigned partition. c.mu is held.
func (c *Consumer) distrustGroup(partition Partition, group Position, now topiccopy.Copy, reused bool) Position {
	last := c.commits.lastRead(partition)
	c.progress(partition).reused = now.Mirroring && (reused || last.reusedIn(now.Created))
	limited := last.limit(group)
	if limited != group {
		c.cfg.Log.Warn("the group's offset may come from a link's source that has lost records; resuming at the last commit of this member",
			"group", c.cfg.Group, "partition", partition.String(), "was", group.Offset, "offset", limited.Offset)
	}
	return limited
}

// lastRead is zero if the member has read no copy in its present group.
func (m *committer) lastRead(partition Partition) lastRead {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.get(partition)
	if c.Group != m.group {
		return lastRead{}
	}
	return c.Read
}

// noteRead follows a commit that the group has accepted. Until then a restart must check the copy again.
func (m *committer) noteRead(partition Partition, at Position, reused bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if at.Copy != 0 {
		c := m.get(partition)
		c.Read = lastRead{Copy: at.Copy, Offset: at.Offset, Epoch: at.Epoch, Sum: at.Sum, Reused: reused}
		m.commits[partition.String()] = c
	}
}
