package persistence

import "github.com/sluicehq/sluice/persistence/internal/badgerdb"

type (
	// TempMap is a temporary sorted map on disk, beside any Store.
	TempMap = badgerdb.TempMap
	// TempMapReader reads one.
	TempMapReader = badgerdb.TempMapReader
)

// TempMapReserveBytes must be free on the volume before each TempMap.Put.
const TempMapReserveBytes = badgerdb.TempMapReserveBytes

// NewTempMap returns an empty TempMap in dir, which it replaces.
func NewTempMap(dir string, encrypted bool) (*TempMap, error) {
	return badgerdb.NewTempMap(dir, encrypted)
}
