package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/sluicehq/sluice/internal/testing/totals"
)

// Volume is an ext4 of its own, whose plug can be pulled.
type Volume struct {
	t     *testing.T
	image string
	Dir   string

	mounted bool
}

func NewVolume(t *testing.T) *Volume {
	t.Helper()
	return NewVolumeOfSize(t, "2G")
}

// NewVolumeOfSize takes a size as truncate does, such as 512M.
func NewVolumeOfSize(t *testing.T, size string) *Volume {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root can mount a volume and pull its plug")
	}
	work := WorkDir(t)
	v := &Volume{t: t, image: filepath.Join(work, "disk.img"), Dir: filepath.Join(work, "disk")}
	if err := os.Mkdir(v.Dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"truncate", "-s", size, v.image},
		{"mkfs.ext4", "-q", "-F", "-b", "4096", "-m", "0", v.image},
		{"mount", "-o", "loop", v.image, v.Dir},
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Skipf("no ext4 on a loop device here: %v: %v %s", args, err, out)
		}
	}
	v.mounted = true
	t.Cleanup(v.Unmount)
	return v
}

// Unmount leaves Dir an empty directory. It fails if a process keeps a file open.
func (v *Volume) Unmount() {
	v.t.Helper()
	if !v.mounted {
		return
	}
	var out []byte
	var err error
	for range 200 {
		if out, err = exec.Command("umount", v.Dir).CombinedOutput(); err == nil {
			v.mounted = false
			return
		}
		time.Sleep(20 * time.Millisecond) // a killed process may still hold a file
	}
	v.t.Errorf("unmount: %v: %s", err, out)
}

// Pull makes the file system forget everything that was not synced, as if the
// power had gone: _IOR('X', 125, __u32) with 2, do not flush the journal.
func (v *Volume) Pull() {
	v.t.Helper()
	d, err := os.Open(v.Dir)
	if err != nil {
		v.t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	flags := uint32(2)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, d.Fd(), 0x8004587D, uintptr(unsafe.Pointer(&flags))); errno != 0 {
		v.t.Fatalf("pull the plug: %v", errno)
	}
	totals.Add(totals.PowerCuts, 1)
}

func (v *Volume) PlugIn() {
	v.t.Helper()
	v.Unmount()
	v.Mount()
}

// Mount mounts the volume again, at what Dir is now.
func (v *Volume) Mount() {
	v.t.Helper()
	if out, err := exec.Command("mount", "-o", "loop", v.image, v.Dir).CombinedOutput(); err != nil {
		v.t.Fatalf("mount again: %v: %s", err, out)
	}
	v.mounted = true
}

// Usage returns bytes, as df does.
func (v *Volume) Usage() (used, size int64) {
	v.t.Helper()
	var st syscall.Statfs_t
	Must(v.t, syscall.Statfs(v.Dir, &st))
	return int64(st.Blocks-st.Bfree) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize)
}

// Exhaust takes every free block at once, so that a node does not see it coming as with Fill.
func (v *Volume) Exhaust() (filler string) {
	v.t.Helper()
	filler = filepath.Join(v.Dir, "ballast")
	// ext4 keeps what a failed call has allocated.
	out, _ := exec.Command("env", "LC_ALL=C", "fallocate", "-l", "1T", filler).CombinedOutput()
	MustContain(v.t, string(out), "No space left")
	return filler
}

// Small is a volume of its own with little room.
func Small(t *testing.T, dir, size string) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root can mount a small volume")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+size, "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("no small volume here: %v %s", err, out)
	}
	t.Cleanup(func() {
		for range 200 {
			if exec.Command("umount", dir).Run() == nil {
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
		t.Errorf("%s cannot be unmounted", dir)
	})
}

// Fill leaves at most the given number of bytes on the volume.
func Fill(t *testing.T, dir string, left int64) (filler string) {
	t.Helper()
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		t.Fatal(err)
	}
	filler = filepath.Join(dir, "ballast")
	f, err := os.Create(filler)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	buf := make([]byte, 1<<16)
	for n := int64(st.Bavail)*int64(st.Bsize) - left; n > 0; n -= int64(len(buf)) {
		if _, err := f.Write(buf[:min(n, int64(len(buf)))]); err != nil {
			break // full
		}
	}
	return filler
}
