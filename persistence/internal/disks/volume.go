package disks

import (
	"os"
	"slices"
	"syscall"
)

// Segments leave the main disk's volume a tenth of its size besides the reserve, up to headroomMax,
// while another volume has room. It is for Badger, the shared segments and file channels.
const (
	headroomShare = 10
	headroomMax   = 8 << 30
)

func (d *Disk) measure() error {
	size, free, err := d.set.Stat(d.Path)
	if err != nil {
		return err
	}
	if info, err := os.Stat(d.Path); err == nil {
		d.device.Store(uint64(info.Sys().(*syscall.Stat_t).Dev)) //nolint:unconvert // narrower on macOS
	}
	d.size.Store(size)
	d.floor.Store(d.set.Reserve(size) + d.headroom())
	d.free.Store(free)
	return nil
}

func (d *Disk) headroom() int64 {
	if d.offMainVolume() || !slices.ContainsFunc(d.set.all, (*Disk).offMainVolume) {
		return 0
	}
	return min(d.size.Load()/headroomShare, headroomMax)
}

// offMainVolume is false for a disk that was never measured.
func (d *Disk) offMainVolume() bool {
	device := d.device.Load()
	return device != 0 && device != d.set.all[0].device.Load()
}

// DataRoom is what new segments can take on other volumes than the main disk's. It waits for no disk.
func (s *Set) DataRoom() (room int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	counted := map[uint64]bool{}
	for _, d := range s.all {
		if device := d.device.Load(); d.offMainVolume() && d.rankFor(false) != unusable && !counted[device] {
			counted[device] = true
			room += max(d.room(), 0)
		}
	}
	return room
}
