package storeplace

import (
	"os"
	"strings"

	"github.com/sluicehq/sluice/persistence"
)

// Mounts is the text of /proc/self/mounts.
type Mounts string

// ReadMounts is empty except on Linux.
func ReadMounts() Mounts {
	text, _ := os.ReadFile("/proc/self/mounts")
	return Mounts(text)
}

// onVolume reports whether dir can outlast its container.
func (m Mounts) onVolume(dir string) bool {
	deepest, fileSystem := "/", ""
	for line := range strings.Lines(string(m)) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			continue
		}
		point := strings.ReplaceAll(fields[1], `\040`, " ")
		if isBelow(dir, point) && len(point) >= len(deepest) {
			deepest, fileSystem = point, fields[2]
		}
	}
	return deepest != "/" && fileSystem != "tmpfs"
}

// PrefersImage reports whether the store belongs in image, the data directory of sluice's image.
// That is often an anonymous volume, which a new container lacks. So it yields to a volume that the
// configuration names, unless it has a store already.
func (p *Places) PrefersImage(image string, mounts Mounts) bool {
	if persistence.Exists(image) {
		return true
	}
	dir, _, err := p.Find()
	switch {
	case err != nil, persistence.Exists(dir): // there are several stores, or one is missing, or there is one
		return false
	case len(p.own) == 0:
		return !mounts.onVolume(dir) || !creatable(dir)
	}
	return !mounts.onVolume(dir) && mounts.onVolume(image)
}
